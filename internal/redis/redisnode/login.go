package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// logIn authenticates, selects the database and asks for the server's run_id and role. It always waits for a
// reply, because only a reply proves that the server is reading.
func (c *connection) logIn(ctx context.Context, t target, as backend.Credentials) error {
	c.user = "default"
	if as.Password == "" {
		return c.logInWith(ctx, t)
	}
	c.user = cmp.Or(as.User, c.user)
	// Unlike AUTH without a user, this also works if the default user needs no password.
	err := c.logInWith(ctx, t, []string{"AUTH", c.user, as.Password})
	if !errors.Is(err, errLoginRefused) || c.user != "default" {
		return err
	}
	return c.logInWith(ctx, t, []string{"AUTH", as.Password})
}

func (c *connection) logInWith(ctx context.Context, t target, commands ...[]string) error {
	if t.DB != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(t.DB)})
	}
	for _, command := range commands {
		if c.proxy == twemproxy && (command[0] == "SELECT" || len(command) > 2) {
			return c.explainRefusal(command[0], "twemproxy supports neither users nor database numbers")
		}
	}
	questions := [][]string{{"INFO"}}
	if t.bestEffort || c.proxy == twemproxy {
		questions[0] = []string{"PING"}
	}
	if t.detectsProxy && c.proxy != twemproxy {
		questions = append(questions, proxyProbe)
	}
	replies, err := c.roundTrip(ctx, append(commands, questions...)...)
	for i, reply := range replies {
		switch reply := reply.(type) {
		case resp.Error:
			// Any reply to a question will do, unless the server is rejecting the connection itself.
			if rediserr.EndsConnection(string(reply)) {
				return reply
			}
			needsNoPassword := strings.Contains(string(reply), "no password is set") || strings.Contains(string(reply), "without any password")
			if i < len(commands) && !needsNoPassword {
				return c.explainRefusal(commands[i][0], withoutArguments(reply))
			}
			if i > len(commands) && showsProxy(reply) {
				c.proxy = otherProxy
			}
		case string:
			info := infoFields(reply)
			c.runID, c.isReplica = info["run_id"], info["role"] == "slave"
		}
	}
	return err
}

var errLoginRefused = errors.New("the server refuses the login")

// explainRefusal keeps a refusal of AUTH or SELECT that has no code of its own from looking like an outage.
func (c *connection) explainRefusal(command string, refusal resp.Error) error {
	switch {
	case rediserr.LacksPermission(string(refusal)) && strings.Contains(string(refusal), "'select'"):
		remedy := protocol.Grant("server", c.user, protocol.CommandRule(command))
		return &protocol.CallError{Denied: true, Err: &remedyError{remedy: remedy, err: refusal}}
	case rediserr.IsDenied(string(refusal)), rediserr.IsFromCluster(string(refusal)), !rediserr.IsPermanent(refusal), !rediserr.RejectsLogin(command, string(refusal)):
		return refusal
	case command == "AUTH":
		err := fmt.Errorf("%w: %w", errLoginRefused, refusal)
		return &protocol.CallError{Denied: true, Err: &remedyError{remedy: correctPassword, err: err}}
	}
	text := fmt.Sprintf("the server has no database %d (%s), so correct that number in the URL", c.target.DB, refusal)
	return &protocol.CallError{Misplaced: text, Err: &remedyError{text: text, remedy: "give all clients the same database, because each has separate locks; many services have only 0", err: refusal}}
}

// withoutArguments removes the arguments that a server quotes of an unknown command, because they may
// include a password.
func withoutArguments(refusal resp.Error) resp.Error {
	text, _, _ := strings.Cut(string(refusal), ", with args beginning with")
	return resp.Error(text)
}
