// Package periodic has what package every and the command both need to know about scheduled jobs.
//
// A reservation is a minimum hold, which cannot store a result. A run that reserves its period before it has
// succeeded therefore also holds a second lock, the mark, with a minimum hold that only a success ends. The
// mark is a lease as long as the run lasts, so that the run reclaims both if Redis loses them.
package periodic

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
)

const (
	markSuffix  = "#unfinished"
	ownerPrefix = "run "
)

// MaxName is the length of the longest name of a job, in bytes. It leaves room for the name of the mark.
const MaxName = 500

// MarkName returns the name of a job's mark. For a pattern, it returns the pattern of the marks.
func MarkName(job string) string { return job + markSuffix }

// MarkOwner returns the owner label of the mark of the run with this token. The label tells it from a mark that
// an earlier run has left, for example before its period was freed by a break.
func MarkOwner(run fence.Token) string { return ownerPrefix + run.String() }

// runOf returns the token of the run whose mark st shows. It returns false if st is not a mark.
func runOf(st backend.Status) (fence.Token, bool) {
	digits, labelled := strings.CutPrefix(st.Owner, ownerPrefix)
	token, err := strconv.ParseUint(digits, 10, 64)
	return fence.Token(token), labelled && err == nil && strings.HasSuffix(st.Name, markSuffix)
}

// IsMark reports whether st shows a mark, which is of no interest to users by itself.
func IsMark(st backend.Status) bool {
	_, isMark := runOf(st)
	return isMark
}

// Outcome is what has become of the run that has made a reservation.
type Outcome int

const (
	// NoFailure is the outcome of a success, and of a minimum hold that is not a scheduled run's.
	NoFailure Outcome = iota
	// Pending means that the mark is still a lease. The job has released its own lease, or has just died.
	Pending
	Failed
	// Unknown means that too few nodes can tell.
	Unknown
)

// OutcomeOf returns the outcome of a reservation, given the status of its mark, which must not be older.
func OutcomeOf(reservation, mark backend.Status) Outcome {
	if run, isMark := runOf(mark); !isMark || !reservation.Kept || run < reservation.Token {
		return NoFailure
	}
	// A success removes the mark from a majority of the nodes. A node that lacks the reservation too may have lost both.
	marked, unmarked, majority := 0, 0, len(mark.Votes)/2+1
	for i, v := range mark.Votes {
		if v.Holder != "" {
			marked++
		} else if v.Outcome == backend.OutcomeRefused && reservation.Votes[i].Kept {
			unmarked++
		}
	}
	switch {
	case unmarked >= majority:
		return NoFailure
	case len(mark.Votes)-marked >= majority:
		return Unknown
	case mark.Kept:
		return Failed
	}
	return Pending
}

// ReservedError is an every.ErrUnfinished whose period is still reserved. It adds advice for Go programs, whereas the
// command prints Unfinished with its own advice.
type ReservedError struct{ Unfinished error }

func (e ReservedError) Error() string {
	return e.Unfinished.Error() + "; to run the job again in this period, free the period with Locker.Break"
}

func (e ReservedError) Unwrap() error { return e.Unfinished }

// Day is the shortest interval that is refused.
const Day = 24 * time.Hour

// TooLong says why an interval of at least a Day is refused, and what to write instead. flag introduces a schedule.
func TooLong(interval time.Duration, flag string) string {
	days := "* * *"
	switch {
	case interval >= 28*Day:
		days = "1 * *"
	case interval >= 7*Day:
		days = "* * 0"
	}
	return fmt.Sprintf("%v is too long, because daylight saving time could move a start into the previous period: "+
		"state when your scheduler starts the job, for example with %s 'CRON_TZ=Local 0 3 %s'", interval, flag, days)
}
