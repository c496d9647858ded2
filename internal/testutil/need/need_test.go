package need

import (
	"fmt"
	"strings"
	"testing"
)

// outcome records how a test would have ended.
type outcome struct {
	testing.TB
	text string
}

func (o *outcome) Skip(args ...any)  { o.text = "skip: " + fmt.Sprint(args...) }
func (o *outcome) Fatal(args ...any) { o.text = "fail: " + fmt.Sprint(args...) }

func TestAMissingPackageSkipsATestButFailsItInCI(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for ci, want := range map[string]string{"": "skip: ", "true": "fail: "} {
		t.Setenv("CI", ci)
		o := &outcome{TB: t}
		Installed(o, Etcd)
		if !strings.HasPrefix(o.text, want) || !strings.Contains(o.text, "etcd-server") {
			t.Errorf("CI=%s: %q", ci, o.text)
		}
	}
}
