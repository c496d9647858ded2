package membership

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/option"
)

// DefaultMaxTTL is the MaxTTL of a client that sets none.
const DefaultMaxTTL = 30 * time.Second

// undeclaredMessage is the first thing that a user reads who has not run init.
func (ro *Roster) undeclaredMessage(left time.Duration) string {
	subject, pronoun := "These Redis servers have", "they have"
	if ro.Single() {
		subject = "This Redis server has"
		pronoun = "it has"
	}
	return fmt.Sprintf("%s no redlock data, so locks are paused for %.0f s in case %s just lost some. "+
		"If %[3]s never been used for locks, run `%s` to skip the wait.", subject, max(left.Seconds(), 1), pronoun, ro.initCommand())
}

// initCommand returns the command that declares the nodes with this client's settings. With any
// others they would refuse this client.
func (ro *Roster) initCommand() string {
	command := "redlock init"
	add := func(differs bool, flag string) {
		if differs {
			command += " " + flag
		}
	}
	add(ro.Keys.Namespace != option.DefaultNamespace, "--namespace "+shellWord(ro.Keys.Namespace))
	add(ro.Cluster != "", "--cluster "+shellWord(ro.Cluster))
	add(ro.Conf.Q != client.Majority(ro.Conf.N), fmt.Sprint("--quorum ", ro.Conf.Q))
	add(ro.MaxTTL != DefaultMaxTTL, fmt.Sprint("--max-ttl ", ro.MaxTTL))
	add(ro.Keys.Plain, "--plain-keys")
	return command
}

var plainWord = regexp.MustCompile(`^[\w.:/-]+$`)

// shellWord quotes a printable text for a shell, if that is necessary.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// undeclaredError is ErrUndeclared in words that fit the client's nodes and settings.
type undeclaredError struct{ roster *Roster }

// Undeclared returns the ErrUndeclared of this client.
func (ro *Roster) Undeclared() error { return undeclaredError{ro} }

func (e undeclaredError) Error() string {
	subject := "these servers have"
	if e.roster.Single() {
		subject = "this server has"
	}
	return "if " + subject + " never held locks, run: " + e.roster.initCommand()
}

func (undeclaredError) Unwrap() error { return backend.ErrUndeclared }
