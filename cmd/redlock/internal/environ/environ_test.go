package environ

import (
	"slices"
	"testing"
)

func TestNamesSurviveTheEnvironment(t *testing.T) {
	t.Parallel()
	all := make([]byte, 255)
	for i := range all {
		all[i] = byte(i + 1)
	}
	names := []string{"plain", "a,b", "100%", "%2C", string(all), "x y", "\xff\xfe", "ü"}
	list := encodeNames(names)
	got := func(list string) (names []string) {
		for _, o := range OuterLeases([]string{"REDLOCK_KEYS=" + list}) {
			names = append(names, o.Name)
		}
		return names
	}
	if !slices.Equal(got(list), names) {
		t.Errorf("%q came back as %q", names, got(list))
	}
	for _, c := range []byte(list) {
		if c <= ' ' || c > '~' {
			t.Errorf("byte %#x in the list", c)
		}
	}
	if !slices.Equal(got("not%encoded,b"), []string{"not%encoded", "b"}) {
		t.Errorf("a foreign list: %q", got("not%encoded,b"))
	}
	if got("") != nil {
		t.Errorf("no list: %q", got(""))
	}
}
