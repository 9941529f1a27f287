// Package configtest has configurations for the tests of other packages.
package configtest

import (
	"sync"

	"klamm/internal/protocol/config"
)

var broker = sync.OnceValue(func() *config.Broker {
	b, _, err := config.FromProperties(map[string]string{"log.flush.interval.messages": config.NoSyncs})
	if err != nil {
		panic(err) // the defaults are valid
	}
	return b
})

// LogConfig returns the configuration of a topic without settings, on a broker that only has syncs turned off. So an
// append is confirmed in the caller's goroutine, and a test decides what is durable. The caller may change it.
func LogConfig() *config.LogConfig { return broker().LogConfig(nil) }
