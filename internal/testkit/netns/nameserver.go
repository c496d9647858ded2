package netns

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"sync"
)

// ServeNames makes the host a nameserver until stop is called. It resolves every name to the addresses
// of hosts, in that order. h must not be nil.
func (h *Host) ServeNames(hosts ...*Host) (stop func(), err error) {
	var conn net.PacketConn
	err = h.ns.do(func() (err error) {
		conn, err = net.ListenPacket("udp", h.ip+":53")
		return err
	})
	if err != nil {
		return nil, err
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		query := make([]byte, 512)
		for {
			n, client, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			if reply := dnsReply(query[:n], hosts); reply != nil {
				_, _ = conn.WriteTo(reply, client) // the client asks again
			}
		}
	})
	return func() {
		_ = conn.Close()
		serving.Wait()
	}, nil
}

// dnsReply answers a query in the format of RFC 1035. It returns nil if the query is cut short.
func dnsReply(query []byte, hosts []*Host) []byte {
	const headerSize, typeA, classInternet = 12, 1, 1
	name, rest, _ := bytes.Cut(query[min(headerSize, len(query)):], []byte{0})
	if len(rest) < 4 {
		return nil
	}
	if binary.BigEndian.Uint16(rest) != typeA {
		hosts = nil
	}
	id, success := query[:2], []byte{0x81, 0x80}
	counts := []byte{0, 1, 0, byte(len(hosts)), 0, 0, 0, 0}
	reply := slices.Concat(id, success, counts, name, []byte{0}, rest[:4])
	for _, h := range hosts {
		// The record points to the name in the question, and has a TTL of 0.
		reply = append(reply, 0xc0, headerSize, 0, typeA, 0, classInternet, 0, 0, 0, 0, 0, net.IPv4len)
		reply = append(reply, net.ParseIP(h.ip).To4()...)
	}
	return reply
}
