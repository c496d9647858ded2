package loopback

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestListenPicksDistinctPortsBelowTheOutgoingRange(t *testing.T) {
	seen := map[int]bool{}
	for range 50 {
		p, l, err := Listen(0)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		defer p.Release()
		port := p.Number
		if port < lowestPort || port > highestPort || seen[port] {
			t.Errorf("port %d: outside %d-%d, or picked twice", port, lowestPort, highestPort)
		}
		seen[port] = true
	}
}

func TestListenOnAGivenPortSaysWhenItIsTaken(t *testing.T) {
	port, err := FreePort()
	if err != nil {
		t.Fatal(err)
	}
	defer port.Release()
	_, l, err := Listen(port.Number)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, second, err := Listen(port.Number); err == nil {
		second.Close()
		t.Error("two listeners on one port")
	}
}

func TestAPortWithoutAListenerStaysReserved(t *testing.T) {
	port, err := FreePort()
	if err != nil {
		t.Fatal(err)
	}
	defer port.Release()
	if _, _, err := reserve(port.Number); err == nil {
		t.Fatal("the port was picked twice")
	}
	l, err := port.ListenAgain()
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}
