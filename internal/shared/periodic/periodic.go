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

// Marks reports whether mark shows that the run which has made a reservation has not succeeded. If the mark is
// also Kept, the run is over.
func Marks(mark, reservation backend.Status) bool {
	run, isMark := runOf(mark)
	if !isMark || !reservation.Kept || run < reservation.Token {
		return false
	}
	// A success removes the mark from a majority of the nodes. A node that lacks the reservation too may have lost both.
	unmarked := 0
	for i, v := range reservation.Votes {
		if m := mark.Votes[i]; v.Kept && m.Outcome == backend.OutcomeRefused && m.Holder == "" {
			unmarked++
		}
	}
	return unmarked <= len(reservation.Votes)/2
}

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
		"state when your scheduler starts the job, as in %s 'CRON_TZ=Local 0 3 %s'", interval, flag, days)
}
