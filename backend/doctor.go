package backend

import "example.com/redlock/internal/shared/cmdline"

// Severity indicates how serious a [Finding] is.
type Severity string

// These are the severities, from least to most serious.
const (
	// SeverityOK means that the check found nothing wrong.
	SeverityOK Severity = "ok"
	// SeverityHint marks useful information that requires no action.
	SeverityHint Severity = "hint"
	// SeverityWarning means that locks work, but the problem should be fixed.
	SeverityWarning Severity = "warning"
	// SeverityFailure means that the node does not vote. In a finding about all nodes, it means
	// that no lock can be acquired.
	SeverityFailure Severity = "failure"
)

// Finding is the result of one check by Doctor.
type Finding struct {
	// Node is the node's address, without credentials. It is empty for a finding about all nodes.
	Node string
	// Check is the name of the check, a word or two.
	Check    string
	Severity Severity
	// Text says what was found, and Remedy what to do about it.
	Text, Remedy string
	// Err explains why the node does not vote, if Severity is SeverityFailure.
	Err error

	//lint:ignore U1000 package cmdline reaches it through a promoted method
	remedyCommand
}

// remedyCommand has the redlock command with which a Remedy ends, as data.
type remedyCommand = cmdline.Slot
