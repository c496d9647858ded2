package protocol

import (
	"fmt"
	"strings"
)

// Grant returns the advice to add ACL rules to a user on every server or sentinel, as on says. It ends with the
// command, so nothing may follow it. If the user is not known, it ends with the rules alone.
//
// Pass only rules that the server has shown to be missing. They take nothing from an application with the same
// user, and Redis refuses a pattern for a user who already has all keys or channels.
func Grant(on, user string, rules ...string) string {
	advice := "add what the user lacks on every " + on + ", and save it (docs/operations.md#adding-permissions)"
	var words string
	for _, rule := range rules {
		words += " " + cliWord(rule)
	}
	if user == "" {
		return advice + ":" + words
	}
	return advice + "; in redis-cli as an administrator, run: ACL SETUSER " + cliWord(user) + words
}

// cliWord quotes a word for the prompt of redis-cli, if it needs that. It also quotes what only a shell would
// misread, because people pass the command to redis-cli as arguments too.
func cliWord(word string) string {
	var quoted strings.Builder
	for _, b := range []byte(word) {
		switch {
		case b == '"', b == '\\':
			quoted.WriteString(`\` + string(b))
		case b <= ' ', b == '\'', b > '~':
			fmt.Fprintf(&quoted, `\x%02x`, b)
		default:
			quoted.WriteByte(b)
		}
	}
	switch {
	case quoted.Len() > len(word):
		return `"` + quoted.String() + `"`
	case strings.ContainsAny(word, "!#$&()*;<>?[]`{|}~"):
		return "'" + word + "'"
	}
	return word
}

// CommandRule returns the ACL rule that permits a command, or a subcommand such as "CONFIG GET".
func CommandRule(command string) string {
	return "+" + strings.ReplaceAll(strings.ToLower(command), " ", "|")
}

// KeysRule returns the ACL rule that permits the keys of the namespace. It does not cover plain keys.
func (k Keyspace) KeysRule() string { return "~" + globEscaper.Replace(k.Namespace) + ":*" }

// ChannelsRule returns the ACL rule that permits the channels of the namespace.
func (k Keyspace) ChannelsRule() string { return "&" + globEscaper.Replace(k.Namespace) + ":wake:*" }
