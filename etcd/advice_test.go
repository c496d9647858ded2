package etcd

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/need"
)

// shell runs command with only the given variables for etcdctl.
func shell(t *testing.T, command string, env ...string) {
	t.Helper()
	cmd := exec.CommandContext(testContext(t), "sh", "-c", command)
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"), "ETCDCTL_DIAL_TIMEOUT=30s", "ETCDCTL_COMMAND_TIMEOUT=30s")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s; want it to run as printed", command, err, out)
	}
}

// wantRemedy checks that Doctor fails with a remedy that has the words, and that its text does not repeat.
func wantRemedy(t *testing.T, lk *redlock.Locker, words string) {
	t.Helper()
	findings, _ := lk.Doctor(testContext(t)) // the failure is among the findings
	if f := findings[len(findings)-1]; f.Err == nil || !strings.Contains(f.Remedy, words) || strings.Contains(f.Text, words) {
		t.Fatalf("got %+v, want a failure that says %q only in its remedy", f, words)
	}
}

func TestAdvisedCommandRemovesOnlyTheForeignHolder(t *testing.T) {
	need.Installed(t, need.Etcdctl)
	inParallel(t)
	config := startServerWithUsers(t)
	app := newClient(t, config)
	lk, ctx := lockerFrom(t, config), testContext(t)
	const name = "it's a $job"
	session := clientv3.WithLease(must(app.Grant(ctx, 600)).ID)
	must(app.Put(ctx, "redlock/"+name+"/theirs", "", session))
	must(app.Put(ctx, "redlock/service", "address", session))

	err := lk.Break(ctx, name, &redlock.BreakOptions{Now: true})
	wantErr(t, err, lockerr.ErrForeignKey)
	_, command, _ := strings.Cut(err.Error(), "run: ")
	if !strings.Contains(command, config.Endpoints[0]) {
		t.Fatalf("got %v, want a command for the server %s", err, config.Endpoints[0])
	}
	shell(t, command, "ETCDCTL_USER=app:secret")
	acquire(t, lk, name)
	if must(app.Get(ctx, "redlock/service")).Count != 1 {
		t.Error("the application's other key is gone, want it kept")
	}
}

func TestGrantInTheReadmeCuresAMissingPermission(t *testing.T) {
	need.Installed(t, need.Etcdctl)
	inParallel(t)
	config, ctx := startServerWithUsers(t), testContext(t)
	root := newClient(t, clientv3.Config{Endpoints: config.Endpoints, Username: "root", Password: "secret"})
	must(root.RoleRevokePermission(ctx, "app", "redlock/", "redlock0"))
	must(root.RoleGrantPermission(ctx, "app", "orders", "", clientv3.PermissionType(clientv3.PermReadWrite)))
	wantRemedy(t, lockerFrom(t, config), `prefix "redlock/"`)

	grant := regexp.MustCompile(`(?m)^etcdctl role .*`).Find(must(os.ReadFile("README.md")))
	shell(t, strings.Replace(string(grant), "ROLE", "app", 1), "ETCDCTL_USER=root:secret", "ETCDCTL_ENDPOINTS="+config.Endpoints[0])
	must(lockerFrom(t, config).Doctor(ctx))
	must(newClient(t, config).Put(ctx, "orders", "1"))
}

func TestDoctorAdvisesNoGrantForAWrongPassword(t *testing.T) {
	inParallel(t)
	wantRemedy(t, lockerAt(t, "app:mistyped@"+startServerWithUsers(t).Endpoints[0]), "check the user and the password")
}

func TestDoctorNamesTheCostOfFreeingSpace(t *testing.T) {
	inParallel(t)
	addrs := startSingleMember(t, "--quota-backend-bytes=1048576", "--backend-batch-limit=1").Addrs()
	app := newClient(t, clientv3.Config{Endpoints: addrs})
	await.True(t, testTimeout, "etcd is full", func() bool {
		_, err := app.Put(testContext(t), "orders", strings.Repeat("x", 200_000))
		return strings.Contains(fmt.Sprint(err), "space exceeded")
	})
	wantRemedy(t, lockerAt(t, addrs...), "if no application needs etcd's old revisions")
}

func TestDoctorSaysOnceToNameOneCluster(t *testing.T) {
	inParallel(t)
	wantRemedy(t, lockerAt(t, shared.Addrs()[0], startSingleMember(t).Addrs()[0]), "the same for all clients")
}
