package protocol

import "testing"

func TestBestEffortUseSumsUpItsClients(t *testing.T) {
	client := Conf{Epoch: 1, Protocol: Version, N: 1, Q: 1, MaxTTL: 5000, Members: MembersHash([]string{"a"})}
	longer, otherAddress, plain := client, client, client
	longer.MaxTTL = 9000
	otherAddress.Members = MembersHash([]string{"b"})
	plain.Plain = true

	use := ParseBestEffortUse("")
	for _, step := range []struct {
		add  Conf
		want BestEffortUse
	}{
		{client, BestEffortUse{Seen: true, Needs: client}},
		{longer, BestEffortUse{Seen: true, Needs: longer}},
		{otherAddress, BestEffortUse{Seen: true, Needs: longer}},
		{plain, BestEffortUse{Seen: true, Needs: longer, Mixed: true}},
		{client, BestEffortUse{Seen: true, Needs: longer, Mixed: true}},
	} {
		if use = ParseBestEffortUse(use.With(step.add).String()); use != step.want {
			t.Errorf("with %v: %+v, want %+v", step.add, use, step.want)
		}
	}
}

func TestAnUnreadableBestEffortUseHasUnknownNeeds(t *testing.T) {
	for _, stored := range []string{"?", "text", "text mixed"} {
		if use := ParseBestEffortUse(stored); use != (BestEffortUse{Seen: true}) || use.String() != "?" {
			t.Errorf("%q: %+v", stored, use)
		}
	}
}
