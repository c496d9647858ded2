package table

import (
	"testing"
	"time"
)

func TestChangesOfLeaderAreShownAndJudged(t *testing.T) {
	list := []succession{{nodes: 1}, {nodes: 5}}
	for i := range time.Duration(100) {
		list[0].took = append(list[0].took, (i+1)*200*time.Microsecond)
		list[1].took = append(list[1].took, (i+1)*time.Millisecond)
	}
	wantAll(t, leaderPart(list).text, "| 1 | 100 | 10.0 ms | 19.8 ms | 20.0 ms |\n")
	wantAll(t, leaderVerdicts(list), "| 19.8 ms | met |", "| 99.0 ms | **missed** |")
}
