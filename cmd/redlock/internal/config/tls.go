package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

// tlsConfig returns the TLS settings for the nodes, or nil if none is set. Each connection reads
// the files again, because certificates are renewed while a command runs.
func (c Config) tlsConfig() (*tls.Config, error) {
	switch {
	case c.TLSCA == "" && c.TLSCert == "" && c.TLSKey == "" && !c.TLSInsecure:
		return nil, nil
	case c.TLSInsecure && c.TLSCA != "":
		return nil, exit.Configf("tls-ca asks for verification, which tls-insecure turns off: leave one out")
	case c.TLSInsecure && slices.ContainsFunc(c.Nodes, store.PostgresVerifies):
		// Package postgres would let our settings replace these. Redis URLs are checked by the library.
		return nil, exit.Configf("PostgreSQL's settings (sslmode, sslaccept or a CA, in the URL or the environment) " +
			"ask for verification, which tls-insecure turns off: leave one out")
	case c.TLSCert != "" && c.TLSKey == "":
		return nil, exit.Configf("tls-cert needs tls-key, which is not set")
	case c.TLSCert == "" && c.TLSKey != "":
		return nil, exit.Configf("tls-key needs tls-cert, which is not set")
	}
	t := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: c.TLSInsecure}
	if c.TLSCert != "" {
		pair, err := newReloading(func() (tls.Certificate, error) { return readKeyPair(c.TLSCert, c.TLSKey) })
		if err != nil {
			return nil, exit.Configf("tls-cert, tls-key: %v", err)
		}
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert := pair.get()
			return &cert, nil
		}
	}
	if c.TLSCA != "" {
		roots, err := newReloading(func() (*x509.CertPool, error) { return readRoots(c.TLSCA) })
		if err != nil {
			return nil, exit.Configf("tls-ca: %v", err)
		}
		// Package tls would verify with the roots that were read first. verify uses the current ones.
		t.InsecureSkipVerify = true
		t.VerifyConnection = func(s tls.ConnectionState) error { return verify(s, roots.get()) }
	}
	return t, nil
}

func readPEM(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readAtMost(f, path, maxPEMBytes)
}

func readKeyPair(certPath, keyPath string) (tls.Certificate, error) {
	cert, err := readPEM(certPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func readRoots(path string) (*x509.CertPool, error) {
	text, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM", path)
	}
	return roots, nil
}

// verify checks the server's certificate as package tls does.
func verify(s tls.ConnectionState, roots *x509.CertPool) error {
	if s.ServerName == "" || len(s.PeerCertificates) == 0 { // without a name, Verify accepts any
		return errors.New("no name, or no certificate, to verify")
	}
	o := x509.VerifyOptions{Roots: roots, DNSName: s.ServerName, Intermediates: x509.NewCertPool()}
	for _, cert := range s.PeerCertificates[1:] {
		o.Intermediates.AddCert(cert)
	}
	if _, err := s.PeerCertificates[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}

// reloading is a value that get reads from its files again. While the files are not valid, get returns
// the last valid value. That happens between the renewals of a certificate and its key.
type reloading[T any] struct {
	read func() (T, error)

	mu   sync.Mutex // guards last
	last T
}

func newReloading[T any](read func() (T, error)) (*reloading[T], error) {
	first, err := read()
	return &reloading[T]{read: read, last: first}, err
}

func (r *reloading[T]) get() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now, err := r.read(); err == nil {
		r.last = now
	}
	return r.last
}
