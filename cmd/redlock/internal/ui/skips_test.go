package ui

import "testing"

func TestANameCanBePastedAsAnArgument(t *testing.T) {
	for name, want := range map[string]string{"nightly": "nightly", "a b;c": "'a b;c'", "--now": "-- --now"} {
		if got := nameArgument(name); got != want {
			t.Errorf("%q: %s, want %s", name, got, want)
		}
	}
}
