package redisnode

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// refusingLogins dials servers that answer AUTH with refusal, and a sentinel that names one of them.
func refusingLogins(refusal string) func(context.Context, string, string) (net.Conn, error) {
	return func(_ context.Context, _, address string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go answer(theirs, func(args []any) string {
			switch {
			case args[0] == "AUTH":
				return "-" + refusal + "\r\n"
			case address != "sentinel:26379":
				return "-NOAUTH Authentication required.\r\n"
			case len(args) > 1 && args[1] == "GET-MASTER-ADDR-BY-NAME":
				return "*2\r\n+master\r\n+6379\r\n"
			}
			return "+OK\r\n"
		})
		return ours, nil
	}
}

// loginErrors returns the error of each kind of request that has to log in at url.
func loginErrors(t *testing.T, url, refusal string) map[string]error {
	nodes, err := Open(url, &Options{BestEffort: true, Dial: refusingLogins(refusal)})
	if err != nil {
		t.Fatal(err)
	}
	n := nodes[0]
	defer n.Close()
	errs := make(map[string]error)
	_, errs["Hello"] = n.Hello(t.Context(), protocol.Hello{BestEffort: true})
	_, errs["Scan"] = n.Scan(t.Context(), protocol.Scan{})
	_, errs["Examine"] = n.Examine(t.Context(), protocol.Exam{})
	errs["Listen"] = n.Listen(t.Context(), protocol.Keyspace{}, "client", nil, nil)
	return errs
}

func TestBusyIAMServiceIsNotAWrongPassword(t *testing.T) {
	const see = " See https://cloud.google.com/memorystore/docs/cluster/manage-iam-auth#error_messages."
	for _, test := range []struct {
		refusal   string
		throttled bool
	}{
		{"ERR IAM Authentication service is not available.", true},
		{"ERR Exceeded limit of IAM Authentication requests", true},
		{"ERR service is not available", true},
		{"ERR (ERR_IAM_EXHAUSTED) Memorystore IAM authentication backend quota exceeded." + see, true},
		{"ERR (ERR_IAM_OTHER) Memorystore IAM authentication backend error." + see, true},
		{"WRONGPASS invalid username-password pair or user is disabled.", false},
		{"ERR invalid password", false},
	} {
		for _, url := range []string{"redis://:pw@server/1", "redis+sentinel://sentinel/m?password=pw", "redis+cluster://app:pw@a,b"} {
			synctest.Test(t, func(t *testing.T) {
				for request, err := range loginErrors(t, url, test.refusal) {
					failed := callError(err)
					advice, _ := errors.AsType[*remedyError](err)
					saysRetry := advice != nil && advice.Remedy() == retryLogin
					if failed.Denied == test.throttled || failed.Throttled != test.throttled || saysRetry != test.throttled || failed.Sent {
						t.Errorf("%s at %s after %q: %+v, advises a retry: %v", request, url, test.refusal, *failed, saysRetry)
					}
				}
			})
		}
	}
}

func TestRefusedLoginDoesNotMeanThatINFOIsMissing(t *testing.T) {
	err := explainInfoError(notSent(resp.Error("ERR service is not available")))
	if callError(err).Lacks != "" {
		t.Errorf("got error %v, want one that reports no missing command", err)
	}
}
