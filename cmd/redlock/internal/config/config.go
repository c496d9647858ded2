// Package config reads the command's settings. Flags override environment variables, which override the configuration
// file.
//
//	config.go   the settings, and the library's options that follow from them
//	load.go     puts the three sources together
//	flags.go    the flags that every subcommand has
//	env.go      the REDLOCK_ variables
//	file.go     which file is read; trust_unix.go and trust_other.go: who may have written it
//	yaml.go     what the file says
//	template.go what a template has failed to fill in
//	misspelt.go keys and variables that are almost settings
//	tls.go      certificates, which are read again for each connection
//	reread.go   credentials, which are read again when a login is refused
//	seconds.go  durations as people write them
//	limits.go   how large input may be
package config

import (
	"log/slog"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/store"
)

// Config has the nodes, and every field of redlock.Options that can be expressed as text. The keys of the file are
// the names of the flags. A zero field means the default.
type Config struct {
	Nodes       store.List `yaml:"nodes"`
	Namespace   string     `yaml:"namespace"`
	Cluster     string     `yaml:"cluster"`
	PlainKeys   bool       `yaml:"plain-keys"`
	TTL         Seconds    `yaml:"ttl"`
	MaxTTL      Seconds    `yaml:"max-ttl"`
	Quorum      int        `yaml:"quorum"`
	NodeTimeout Seconds    `yaml:"node-timeout"`
	ConnectWait Seconds    `yaml:"connect-wait"`
	DriftRate   float64    `yaml:"drift-rate"`
	DriftFloor  Seconds    `yaml:"drift-floor"`
	CounterOnly bool       `yaml:"counter-only"`
	BestEffort  bool       `yaml:"best-effort"`
	TLSCA       string     `yaml:"tls-ca"`
	TLSCert     string     `yaml:"tls-cert"`
	TLSKey      string     `yaml:"tls-key"`
	TLSInsecure bool       `yaml:"tls-insecure"`
}

// Options converts c to the library's options. It reads the TLS files.
func (c Config) Options(log *slog.Logger) (*redlock.Options, error) {
	tlsConfig, err := c.tlsConfig()
	if err != nil {
		return nil, err
	}
	return &redlock.Options{
		Namespace:   c.Namespace,
		Cluster:     c.Cluster,
		PlainKeys:   c.PlainKeys,
		TTL:         c.LeaseTTL(),
		MaxTTL:      time.Duration(c.MaxTTL),
		Quorum:      c.Quorum,
		NodeTimeout: time.Duration(c.NodeTimeout),
		ConnectWait: time.Duration(c.ConnectWait),
		DriftRate:   c.DriftRate,
		DriftFloor:  time.Duration(c.DriftFloor),
		CounterOnly: c.CounterOnly,
		BestEffort:  c.BestEffort,
		TLS:         tlsConfig,
		Logger:      log,
	}, nil
}

// WithLocalNodes returns c for nodes that this process has started. They use no TLS.
func (c Config) WithLocalNodes(urls []string) Config {
	c.Nodes = urls
	c.TLSCA = ""
	c.TLSCert = ""
	c.TLSKey = ""
	c.TLSInsecure = false
	return c
}

// defaultTTL is longer than the library's, because a lost lease stops a command. The price is that
// the lock of a dead redlock stays for longer.
const defaultTTL = 30 * time.Second

// LeaseTTL returns the TTL of a lease if --ttl is not given.
func (c Config) LeaseTTL() time.Duration {
	switch {
	case c.TTL != 0:
		return time.Duration(c.TTL)
	case c.MaxTTL != 0:
		return min(defaultTTL, time.Duration(c.MaxTTL))
	}
	return defaultTTL
}

// Store returns the kind of store that the nodes name.
func (c Config) Store() store.Kind { return store.Of(c.Nodes...) }
