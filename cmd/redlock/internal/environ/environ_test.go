package environ

import (
	"slices"
	"testing"
	"time"
)

func TestNamesSurviveTheEnvironment(t *testing.T) {
	t.Parallel()
	all := make([]byte, 255)
	for i := range all {
		all[i] = byte(i + 1)
	}
	names := []string{"plain", "a,b", "100%", "%2C", string(all), "x y", "\xff\xfe", "ü"}
	var env []string
	for _, name := range names {
		env = Grant{Name: name}.ChildEnv(env)
	}
	list := Get(env, "REDLOCK_KEYS")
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
			t.Errorf("the list has the byte %#x, want only printable ASCII without spaces", c)
		}
	}
	if !slices.Equal(got("not%encoded,b"), []string{"not%encoded", "b"}) {
		t.Errorf("a list that is not encoded gave %q, want its two names unchanged", got("not%encoded,b"))
	}
	if got("") != nil {
		t.Errorf("an empty list gave %q, want nil", got(""))
	}
}

func TestAnInnerGrantKeepsTheOuterLeases(t *testing.T) {
	t.Parallel()
	env := Grant{Name: "a,b", Token: 7, Shared: true}.ChildEnv([]string{"OTHER=kept"})
	env = Grant{Name: "c", Owner: "me", Token: 8, TTL: time.Second}.ChildEnv(env)
	want := []string{
		"OTHER=kept", "REDLOCK_HELD=true", "REDLOCK_KEY=c", "REDLOCK_FENCE=8", "REDLOCK_OWNER=me", "REDLOCK_TTL_MS=1000",
		"REDLOCK_KEYS=a%2Cb,c", "REDLOCK_FENCES=7s,8",
	}
	if !slices.Equal(env, want) {
		t.Errorf("ChildEnv() = %q, want %q", env, want)
	}
	if got := OuterLeases(env); !slices.Equal(got, []OuterLease{{"a,b", 7, true}, {"c", 8, false}}) {
		t.Errorf("OuterLeases() = %+v, want the shared lease 7 of \"a,b\" and the exclusive lease 8 of \"c\"", got)
	}
}
