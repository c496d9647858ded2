package store

import (
	"fmt"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	for url, want := range map[string]Kind{
		"redis://a": Redis, "a:6379": Redis, "PostgreSQL://a/db": Postgres, "host=a dbname=b": Postgres, "etcds://a": Etcd, "zk://a": ZooKeeper,
	} {
		if got := Of(url); got != want {
			t.Errorf("%s is %v, want %v", url, got, want)
		}
	}
}

func TestCheck(t *testing.T) {
	for text, says := range map[string]string{
		"redis://a,b:1":          "",
		"etcd://a,b,c":           "",
		"etcd://a,etcd://b":      "etcd takes one URL",
		"zk://a/base,b":          "zk://host1:port,host2:port",
		"redis://a,postgres://b": "mix PostgreSQL with another",
	} {
		var l List
		if err := l.Parse(text); err != nil {
			t.Fatal(err)
		}
		err := l.Check()
		if (err == nil) != (says == "") || !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%s: %v, want %q", text, err, says)
		}
	}
}
