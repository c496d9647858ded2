package zookeeper

import (
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/zkserver"
)

func TestDoctorNamesTheLimitOfConnections(t *testing.T) {
	s := parallelSetup(t)
	server := s.start(zkserver.Config{Settings: []string{"maxClientCnxns=1"}})
	c := s.open(server.URL()+s.base, redlock.Options{})
	s.hold(c, job(lasting))
	findings, err := c.Doctor(s.ctx)
	s.want(err, lockerr.ErrNoQuorum)
	if !strings.Contains(findings[0].Remedy, "maxClientCnxns") {
		t.Errorf("the doctor says %q, and advises %q", findings[0].Text, findings[0].Remedy)
	}
}

func TestDoctorNamesVersionsThatLoseWrites(t *testing.T) {
	for _, c := range []struct {
		mode, version string
		want          bool
	}{
		{"follower", "3.5.10", true},
		{"follower", "3.7.2", true},
		{"leader", "3.8.0", true},
		{"follower", "3.8.4", true},
		{"follower", "3.8.5", false},
		{"follower", "3.8.10", false},
		{"follower", "3.9.1", true},
		{"follower", "3.9.2", false},
		{"follower", "3.9.3", true},
		{"follower", "3.9.4", false},
		{"follower", "3.10.0", false},
		{"follower", "4.0.0", false},
		{"standalone", "3.8.0", false},
		{"", "", false},
	} {
		report := memberReport{NodeState: backend.NodeState{Version: c.version}, mode: c.mode}
		// A warning would change the exit code of redlock doctor.
		got := slices.ContainsFunc(report.findings("/redlock"), func(f backend.Finding) bool {
			return f.Check == "version" && f.Severity == backend.SeverityHint
		})
		if got != c.want {
			t.Errorf("%s %s: hint is %v, want %v", c.mode, c.version, got, c.want)
		}
	}
}

func TestDoctorAdvisesAnACLThatKeepsTheApplicationsAccess(t *testing.T) {
	s := parallelSetup(t)
	app, theirs := s.raw(), zk.DigestACL(zk.PermAll, "app", "secret")
	s.want(app.AddAuth("digest", []byte("app:secret")), nil)
	_, err := app.Create(s.base, nil, 0, theirs)
	s.want(err, nil)
	c := s.open(strings.Replace(cluster.URL(), "//", "//ann:secret@", 1)+s.base, redlock.Options{})
	s.refused(c, job(lasting), lockerr.ErrNotPermitted)
	if got := s.diagnose(c)[0].Remedy; !strings.Contains(got, "also use the base "+s.base) || !strings.Contains(got, "keep the other entries") {
		t.Errorf("the remedy is %q, want one that names the base and keeps the other entries of its ACL", got)
	}

	_, err = app.SetACL(s.base, append(theirs, zk.DigestACL(zk.PermAll, "ann", "secret")...), anyVersion)
	s.want(err, nil)
	s.hold(c, job(lasting))
	_, err = app.Create(s.base+"/orders", nil, 0, theirs)
	s.want(err, nil)
}

func TestFindingDoesNotRepeatItsRemedy(t *testing.T) {
	for _, err := range []error{errLocalSession, errQuota} {
		f := memberReport{NodeState: backend.NodeState{Err: err}}.findings("/redlock")[0]
		if f.Text+"; "+f.Remedy != err.Error() {
			t.Errorf("got the text %q and the remedy %q, want the two parts of %q", f.Text, f.Remedy, err)
		}
	}
}
