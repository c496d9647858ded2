package driver_test

import (
	"example.com/redlock"
	"example.com/redlock/internal/driver"
)

// store stands for a client of your store.
type store struct {
	driver.Store
	address, prefix string
}

func ExampleNewLocker() {
	// The body of Open in the store's package:
	_ = func(address string, o *redlock.Options) (*redlock.Locker, error) {
		config, err := driver.Configure(o)
		if err != nil {
			return nil, err
		}
		return driver.NewLocker(&store{address: address, prefix: config.Namespace}, config)
	}
}
