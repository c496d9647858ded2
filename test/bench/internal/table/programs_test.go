package table

import (
	"testing"
	"time"
)

func TestTheTimesOfProgramsAreShown(t *testing.T) {
	list := programs()
	for i := range list {
		list[i].took = timings{9 * time.Millisecond, time.Duration(i+1) * time.Millisecond, time.Millisecond}
	}
	wantAll(t, joinParts(programParts(machine{}, list)),
		"| `redlock run x -- true` | five Redis | 3 | 2.0 ms | 9.0 ms | 9.0 ms |\n",
		"| `etcdctl lock x true` | etcd, one member | 3 | 4.0 ms | 9.0 ms | 9.0 ms |\n",
	)
}
