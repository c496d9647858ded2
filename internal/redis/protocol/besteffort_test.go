package protocol

import "testing"

func TestBestEffortUseSumsUpItsClients(t *testing.T) {
	client := Conf{Epoch: 1, Protocol: Version, N: 1, Q: 1, MaxTTL: 5000, Members: MembersHash([]string{"a"})}
	longer, otherAddress, plain := client, client, client
	longer.MaxTTL = 9000
	otherAddress.Members = MembersHash([]string{"b"})
	plain.Plain = true

	stored := ""
	for _, step := range []struct {
		what string
		add  Conf
		now  int64
		want BestEffortUse
	}{
		{"the first client", client, 1, BestEffortUse{At: 1, Needs: client}},
		{"a longer TTL", longer, 2, BestEffortUse{At: 2, Needs: longer}},
		{"one node under another address", otherAddress, 3, BestEffortUse{At: 2, Needs: longer}},
		{"other settings", plain, 4, BestEffortUse{At: 4, Needs: longer, Mixed: true}},
		{"no refresh by a client that needs less", client, 2 * day, BestEffortUse{At: 4, Needs: longer, Mixed: true}},
		{"a refresh", longer, 2 * day, BestEffortUse{At: 2 * day, Needs: longer}},
		{"a week later", client, 10 * day, BestEffortUse{At: 2 * day, Needs: longer}},
		{"expired", client, 12 * day, BestEffortUse{At: 12 * day, Needs: client}},
	} {
		stored = ParseBestEffortUse(stored, step.now).With(step.add, step.now).String()
		if got := ParseBestEffortUse(stored, step.now); got != step.want {
			t.Errorf("%s: %+v, want %+v", step.what, got, step.want)
		}
	}
}

func TestUnreadableNeedsAreUnknown(t *testing.T) {
	for stored, want := range map[string]string{"7 ?": "7 ?", "7 text mixed": "7 ?", "text": "", "": ""} {
		if got := ParseBestEffortUse(stored, 8).String(); got != want {
			t.Errorf("%q: %q, want %q", stored, got, want)
		}
	}
}
