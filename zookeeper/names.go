package zookeeper

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"example.com/redlock/backend"
)

// dialect is how a recipe names its nodes: an id, a mark for the mode, and the sequence number.
type dialect struct {
	name              string
	id                string // formats the five groups of a UUID
	exclusive, shared string
}

var (
	// Curator's InterProcessMutex has no readers. It waits for ours, because "read-lock-" ends in "lock-".
	curator = &dialect{"curator", "_c_%x-%x-%x-%x-%x-", "lock-", "read-lock-"}
	kazoo   = &dialect{"kazoo", "%x%x%x%x%x", "__lock__", "__rlock__"}
	// The third dialect is recognised only so that it can be refused.
	dialects = []*dialect{curator, kazoo, {"Curator's read-write lock", "", "__WRIT__", "__READ__"}}
)

// newPrefix returns a node's name up to the sequence number. The prefix is unique.
func (d *dialect) newPrefix(mode backend.Mode) string {
	var id [16]byte
	rand.Read(id[:])
	mark := d.exclusive
	if mode == backend.Shared {
		mark = d.shared
	}
	return fmt.Sprintf(d.id, id[:4], id[4:6], id[6:8], id[8:10], id[10:]) + mark
}

// parseNode reads the name of a child, and reports whether it is a queue entry.
func parseNode(node string) (entry, bool) {
	for _, d := range dialects {
		for width := 10; width <= min(11, len(node)); width++ { // a minus may come before ten digits
			prefix, number := node[:len(node)-width], node[len(node)-width:]
			e := entry{node: node, prefix: prefix, dialect: d}
			if strings.HasSuffix(prefix, d.shared) {
				e.mode = backend.Shared
			} else if !strings.HasSuffix(prefix, d.exclusive) {
				continue
			}
			var err error
			e.rank, err = strconv.ParseInt(number, 10, 32)
			return e, err == nil
		}
	}
	return entry{}, false
}

// emptyPart encodes an empty part of a name, as in "a//b".
const emptyPart = "%"

// pathOf returns the path of a lock's node. Different names have different paths.
func pathOf(base, name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = escape(part)
	}
	return base + "/" + strings.Join(parts, "/")
}

// escape writes %XX for what ZooKeeper forbids, and for what could be mistaken for a queue entry.
func escape(part string) string {
	if part == "" {
		return emptyPart
	}
	_, reserved := parseNode(part)
	reserved = reserved || part == "." || part == ".."
	var out []byte
	for part != "" {
		r, size := utf8.DecodeRuneInString(part)
		endsReserved := reserved && len(part) == 1
		if r == '%' || isForbidden(r) || endsReserved {
			out = fmt.Appendf(out, "%%%02X", part[0])
			size = 1
		} else {
			out = append(out, part[:size]...)
		}
		part = part[size:]
	}
	return string(out)
}

// isForbidden reports whether ZooKeeper refuses r in a path. That includes utf8.RuneError.
func isForbidden(r rune) bool {
	surrogateOrPrivate := r >= 0xd800 && r <= 0xf8ff
	return unicode.IsControl(r) || surrogateOrPrivate || r >= 0xfff0
}

// unescape undoes escape, and reports whether node is a possible result of escape.
func unescape(node string) (string, bool) {
	part, _ := url.PathUnescape(node) // empty for emptyPart
	return part, escape(part) == node
}

// labelForm is the data of our nodes: the TTL in milliseconds and the owner. kazoo needs UTF-8 there.
const labelForm = "redlock %d %q"

// label is the parsed data of a node.
type label struct {
	owner   string
	ttl     time.Duration
	foreign bool
}

func parseLabel(data []byte) (l label) {
	if _, err := fmt.Sscanf(string(data), labelForm, &l.ttl, &l.owner); err != nil {
		const most = 200 // Curator stores an address, and kazoo whatever it is given
		return label{owner: string(data[:min(len(data), most)]), foreign: true}
	}
	l.ttl *= time.Millisecond
	return l
}
