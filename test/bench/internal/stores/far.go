package stores

import (
	"errors"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
)

// Far returns URLs that reach the same servers with a longer round trip. The caller closes the network.
func Far(urls []string, roundTrip time.Duration) (far []string, network faultproxy.Network, err error) {
	for _, url := range urls {
		addrs := Addrs(url)
		proxies, err := faultproxy.StartNetwork(addrs...)
		if err != nil {
			return nil, nil, errors.Join(err, network.Close())
		}
		network = append(network, proxies...)
		far = append(far, strings.Replace(url, strings.Join(addrs, ","), strings.Join(proxies.Addrs(), ","), 1))
	}
	network.SetRoundTrip(roundTrip)
	return far, network, nil
}
