package ui

import (
	"cmp"
	"strings"

	"example.com/redlock/internal/shared/nodetext"
)

// eventName returns the value of the JSON field "event" for a log message.
func eventName(message string) string {
	message = strings.TrimPrefix(message, "redlock: ")
	message = strings.TrimPrefix(message, "earlier: ") // the field "at" marks a late event
	if nodetext.IsRestart(message) {
		return quarantineEvent
	}
	return cmp.Or(releasedEventNames[message], message)
}

// releasedEventNames maps log messages to the event names that scripts know them by. An event's name
// is normally its message, so add an entry when you reword a message that has been released.
var releasedEventNames = map[string]string{
	"an even number of nodes tolerates no more failures than one node fewer would":           "with an even number of nodes no more may fail than with one node fewer",
	"demo: the lock exists only inside this process, so it does not exclude other processes": "demo: 5 nodes inside this process, which exclude nobody else",
	"no push messages from a node, so waiters poll and have no place in its queues":          "no push messages from a node: callers of other processes that wait there come first",
	"node does not vote, because it has no configuration":                                    quarantineEvent,
	"node refuses requests": "node does not answer",
	"node stays in quarantine until minimum holds can be copied":                                    "node stays in quarantine until kept names can be copied",
	"the clock of a node jumped while no client was watching: the node is in quarantine":            "the clock of a node jumped while nobody looked: the node is in quarantine",
	"the lock is free, but its previous holder may keep running for a while":                        "the lock is free, but a holder that still runs may go on for a while",
	"there is no access control: any client that can reach this address sees all locks and servers": "there is no access control: anybody who can reach this address sees all locks and nodes",
	"too few other nodes vote to restore minimum holds, so a minimum hold may end early":            "too few other nodes vote to restore kept names: a minimum hold may end early",

	"the quotes in REDLOCK_NAMESPACE have become part of the namespace: remove them, or this client will not share locks with the others": "the quotes in REDLOCK_NAMESPACE have become part of the namespace: remove them, or its locks exclude nobody else's",
}
