package protocol

import (
	"fmt"
	"slices"
	"testing"
)

func TestEachNeedLastsWhileAClientHasIt(t *testing.T) {
	client := Conf{Epoch: 1, Protocol: Version, N: 1, Q: 1, MaxTTL: 5000, Members: MembersHash([]string{"a"})}
	longer, otherAddress, plain := client, client, client
	longer.MaxTTL = 9000
	otherAddress.Members = MembersHash([]string{"b"})
	plain.Plain = true

	use := BestEffortUse("text 7:text 1:0|0|0|0|0|0|")
	for _, step := range []struct {
		what string
		add  Conf
		now  int64
		want []Conf
	}{
		{"the first client", client, 2, []Conf{client}},
		{"a longer TTL", longer, 3, []Conf{longer}},
		{"one node under another address", otherAddress, 4, []Conf{longer}},
		{"other settings", plain, 2 * day, []Conf{longer, plain}},
		{"a shorter TTL, days later", client, 3 * day, []Conf{longer, plain, client}},
		{"the first needs expire", client, 10 * day, []Conf{plain, client}},
		{"only the refreshed need is left", client, 18 * day, []Conf{client}},
	} {
		use = use.At(step.now).With(step.add, step.now)
		if got := use.Needs(); !slices.Equal(got, step.want) {
			t.Errorf("%s: %v, want %v", step.what, got, step.want)
		}
	}
}

func TestTheRecordOfNeedsStaysSmall(t *testing.T) {
	var use BestEffortUse
	for i := range 100 {
		use = use.With(Conf{N: 3, Members: fmt.Sprint("set:", i)}, 1)
	}
	if needs := use.Needs(); len(needs) != maxNeeds || needs[maxNeeds-1].Members != "set:99" {
		t.Errorf("Needs returned %v, want %d needs that end with set:99", needs, maxNeeds)
	}
}
