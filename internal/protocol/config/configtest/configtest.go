// Package configtest has configurations for the tests of other packages.
package configtest

import (
	"sync"

	"klamm/internal/protocol/config"
)

var broker = sync.OnceValue(func() *config.Broker {
	b, _, err := config.FromProperties(nil)
	if err != nil {
		panic(err) // the defaults are valid
	}
	return b
})

// LogConfig returns the configuration of a topic without settings, on a broker without any. The caller may change it.
func LogConfig() *config.LogConfig { return broker().LogConfig(nil) }
