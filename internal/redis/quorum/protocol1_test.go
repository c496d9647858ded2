package quorum

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// lastTokenOfProtocol1 is far ahead of the clock, so that no larger token comes by chance.
const lastTokenOfProtocol1 = 4e15

// newNodesOfProtocol1 returns three nodes as version 0.1 has left them. Only two have witnessed its last token.
func newNodesOfProtocol1(t *testing.T, config Config) *letteredCluster {
	c := newLetteredCluster(t)
	b := c.open("abc", config)
	conf := b.roster.Conf
	conf.Protocol = 1
	for name, counter := range map[string]uint64{"a": 5, "b": lastTokenOfProtocol1, "c": lastTokenOfProtocol1} {
		h, err := c.at[name].Hello(t.Context(), protocol.Hello{Keys: b.keys, Intent: protocol.IntentReadOnly})
		if err != nil {
			t.Fatal(err)
		}
		c.at[name].Set(b.keys.Guard(), h.RunID+"|"+conf.String(), 0)
		c.at[name].SetField(b.keys.CountersV1(), "17", strconv.FormatUint(counter, 10))
	}
	return c
}

// Faults: F77.
func TestNodesOfProtocol1OutlastTheirLeasesAndKeepTheirTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := Config{MaxTTL: 10 * time.Minute}
		c := newNodesOfProtocol1(t, config)
		c.at["c"].Down(true)
		began := time.Now()
		l, err := c.open("abc", config).Acquire(t.Context(), request10s)
		if err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited < config.MaxTTL || l.Token() <= lastTokenOfProtocol1 {
			t.Errorf("got the token %d after %v, want a larger one than before, and only after the stored max-ttl", l.Token(), waited)
		}
	})
}

func TestNodesOfProtocol1RefuseClientsThatWouldNotWaitForTheirLeases(t *testing.T) {
	for name, config := range map[string]Config{"a shorter max-ttl": {}, "best effort": {BestEffort: true}} {
		synctest.Test(t, func(t *testing.T) {
			c := newNodesOfProtocol1(t, Config{MaxTTL: 10 * time.Minute})
			_, err := c.open("abc", config).Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true})
			if !errors.Is(err, lockerr.ErrMismatch) {
				t.Errorf("%s: got %v, want ErrMismatch", name, err)
			}
		})
	}
}

func TestDoctorTellsABestEffortClientHowToConvertProtocol1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		findings, _ := newNodesOfProtocol1(t, Config{}).open("abc", Config{BestEffort: true}).Doctor(t.Context())
		if said := fmt.Sprint(findings); !strings.Contains(said, "data from version 0.1") || strings.Contains(said, "another program") {
			t.Errorf("Doctor says %s, want it to name the version, and not to blame another program", said)
		}
	})
}
