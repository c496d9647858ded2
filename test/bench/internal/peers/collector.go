package peers

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	redlockprom "example.com/redlock/contrib/prometheus"
)

// collectedPeer is redlockPeer with the Prometheus collector as its Observer.
type collectedPeer struct {
	redlockPeer
	registry *prometheus.Registry
}

func openCollected(ctx context.Context, s Settings) (Peer, error) {
	collector := redlockprom.New()
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector)
	p, err := openObserved(ctx, s, collector.Observe)
	if err != nil {
		return nil, err
	}
	return collectedPeer{p, registry}, nil
}

// Close fails if the collector has seen no call, because the run has not measured its cost then.
func (p collectedPeer) Close() error {
	closeErr := p.redlockPeer.Close()
	families, err := p.registry.Gather()
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if metric.GetCounter().GetValue() > 0 {
				return closeErr
			}
		}
	}
	return errors.Join(closeErr, err, errors.New("the collector has counted nothing"))
}
