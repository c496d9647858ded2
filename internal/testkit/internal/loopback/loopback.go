// Package loopback listens on loopback ports that stay free while nobody
// listens on them.
package loopback

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"time"
)

// Ports are taken from below the range that Linux (from 32768), macOS and
// Windows (from 49152) use for outgoing connections. A port in that range can
// be lost to any outgoing connection while its server is down, and a client
// that dials it again and again ends up, sooner or later, connected to itself.
const (
	lowestPort  = 20000
	highestPort = 31999
)

const host = "127.0.0.1"

// tries bounds the search for a free port.
const tries = 100

// Port is a TCP port on the loopback interface.
//
// A port that this package has picked is not picked again before Release, by any process. So the
// clients of a killed server never reach the server of another test. The reservation is the UDP port
// of the same number, which the system frees when the process ends.
type Port struct {
	Number      int
	reservation net.PacketConn // nil if the caller chose the number
}

// Listen listens on the port, or on a free one that it picks if number is 0.
func Listen(number int) (p Port, l net.Listener, err error) {
	if number != 0 {
		p.Number = number
		l, err = net.Listen("tcp", p.Addr())
		return p, l, err
	}
	for range tries {
		p, l, err = reserve(lowestPort + rand.IntN(highestPort-lowestPort+1))
		if err == nil {
			return p, l, nil
		}
	}
	return Port{}, nil, fmt.Errorf("no free loopback port in %d tries: %w", tries, err)
}

func reserve(number int) (p Port, l net.Listener, err error) {
	p.Number = number
	p.reservation, err = net.ListenPacket("udp", p.Addr())
	if err != nil {
		return p, nil, err
	}
	l, err = net.Listen("tcp", p.Addr())
	if err != nil {
		p.Release()
	}
	return p, l, err
}

// FreePort picks a port that was free a moment ago. Other programs know nothing of reservations, so
// whoever binds it must be ready to find it taken.
func FreePort() (Port, error) {
	p, l, err := Listen(0)
	if err != nil {
		return p, err
	}
	return p, l.Close()
}

// FreePair is FreePort for two ports, of which the second is higher by distance.
func FreePair(distance int) (low, high Port, err error) {
	for range tries {
		high, err = FreePort()
		if err != nil {
			break
		}
		var l net.Listener
		low, l, err = reserve(high.Number - distance)
		if err == nil {
			return low, high, l.Close()
		}
		high.Release()
	}
	return Port{}, Port{}, err
}

// ListenAgain listens on a port whose listener was closed. A process that is just being started
// has a copy of that listener until it runs its program, so the port may be busy for a moment.
func (p Port) ListenAgain() (net.Listener, error) {
	end := time.Now().Add(2 * time.Second)
	for {
		l, err := net.Listen("tcp", p.Addr())
		if err == nil || time.Now().After(end) {
			return l, err
		}
		time.Sleep(time.Millisecond)
	}
}

// Addr returns host:port.
func (p Port) Addr() string { return net.JoinHostPort(host, strconv.Itoa(p.Number)) }

// Release lets others pick the port. Releasing twice is fine.
func (p Port) Release() {
	if p.reservation != nil {
		_ = p.reservation.Close()
	}
}
