package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// tlsConfig returns what the nodes are reached with, or nil if nothing is set. Each
// connection reads the files again: certificates are renewed while a command runs.
func (c Config) tlsConfig() (*tls.Config, error) {
	switch {
	case c.TLSCA == "" && c.TLSCert == "" && c.TLSKey == "":
		return nil, nil
	case c.TLSCert != "" && c.TLSKey == "":
		return nil, exit.Configf("tls-cert needs tls-key, which is not set")
	case c.TLSCert == "" && c.TLSKey != "":
		return nil, exit.Configf("tls-key needs tls-cert, which is not set")
	}
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.TLSCert != "" {
		pair, err := newRenewed(func() (tls.Certificate, error) { return readKeyPair(c.TLSCert, c.TLSKey) })
		if err != nil {
			return nil, exit.Configf("tls-cert, tls-key: %v", err)
		}
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert := pair.get()
			return &cert, nil
		}
	}
	if c.TLSCA != "" {
		roots, err := newRenewed(func() (*x509.CertPool, error) { return readRoots(c.TLSCA) })
		if err != nil {
			return nil, exit.Configf("tls-ca: %v", err)
		}
		// Package tls would verify with the roots of the start. This does the same with those of now.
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
	if s.ServerName == "" || len(s.PeerCertificates) == 0 { // any name would do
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

// renewed is what files say, read again each time. It stays as it was while they are not
// valid, as between the renewal of a certificate and that of its key.
type renewed[T any] struct {
	read func() (T, error)

	mu   sync.Mutex // guards last
	last T
}

func newRenewed[T any](read func() (T, error)) (*renewed[T], error) {
	first, err := read()
	return &renewed[T]{read: read, last: first}, err
}

func (r *renewed[T]) get() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now, err := r.read(); err == nil {
		r.last = now
	}
	return r.last
}
