package cliproc

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

// portsTried keeps two tests from choosing the same ports.
var portsTried atomic.Int32

// FreePorts returns the first of six ports that were free a moment ago, enough for redlock up.
func FreePorts() string {
	const lowest, highest = 10000, 19990 // no system takes these for outgoing connections
	for {
		first := lowest + (os.Getpid()*100+int(portsTried.Add(6)))%(highest-lowest)
		free := 0
		for port := first; port < first+6; port++ {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
			if err == nil {
				l.Close()
				free++
			}
		}
		if free == 6 {
			return strconv.Itoa(first)
		}
	}
}

// BehindTLS puts a TLS port in front of the server at addr, whose URL is url, and returns the URL
// and the address of that port. It shows the given certificate, and demands one of clientCAs.
func BehindTLS(t *testing.T, url, addr, certFile, keyFile string, clientCAs *x509.CertPool) (frontURL, frontAddr string) {
	t.Helper()
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clientCAs,
		NextProtos: []string{"h2", "postgresql"},
	}
	frontAddr = testaid.Serve(t, func(conn net.Conn) {
		if strings.HasPrefix(url, "postgres") { // its client asks first whether there is TLS
			_, _ = io.CopyN(io.Discard, conn, 8)
			_, _ = io.WriteString(conn, "S")
		}
		relay(tls.Server(conn, config), addr)
	})
	front := strings.NewReplacer(addr, frontAddr, "redis://", "rediss://", "etcd://", "etcds://", "zk://", "zks://")
	return front.Replace(url), frontAddr
}

func relay(client net.Conn, addr string) {
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
