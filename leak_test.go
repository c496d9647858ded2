package redlock_test

import (
	"crypto/rand"
	"log/slog"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
)

// namedStore is a store in memory with a name of its own.
type namedStore struct {
	*memstore.Client
	name string
}

func (s namedStore) Name() string { return s.name }

func TestManyOpenLockersForOneStoreAreLoggedOnce(t *testing.T) {
	for engine, open := range map[string]func(store string, o *redlock.Options) (*redlock.Locker, error){
		"quorum": func(store string, o *redlock.Options) (*redlock.Locker, error) {
			return redlock.Open(t.Context(), []string{"unix://:secret@/" + store}, o) // Open does not connect
		},
		"driver": func(store string, o *redlock.Options) (*redlock.Locker, error) {
			config, err := driver.Configure(o)
			if err != nil {
				return nil, err
			}
			return driver.NewLocker(namedStore{&memstore.Client{Service: &memstore.Service{}}, store}, config)
		},
	} {
		t.Run(engine, func(t *testing.T) {
			var log testaid.Buffer
			openTogether := func(n int, store func() string) {
				for range n {
					lk, err := open(store(), &redlock.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
					if err != nil {
						t.Fatal(err)
					}
					defer lk.Close(t.Context())
				}
			}
			name := rand.Text()
			same := func() string { return name }
			openTogether(200, rand.Text)
			for range 10 {
				openTogether(30, same)
			}
			if got := log.String(); got != "" {
				t.Fatalf("without a leak, the log has %q", got)
			}
			openTogether(200, same)
			openTogether(200, same)
			if got := log.String(); strings.Count(got, "many open Lockers") != 1 || !strings.Contains(got, name) || strings.Contains(got, "secret") {
				t.Errorf("the log has %q, want one warning that names the store", got)
			}
		})
	}
}
