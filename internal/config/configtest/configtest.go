// Package configtest has configurations for the tests of other packages.
package configtest

import (
	"sync"

	"klamm/internal/config"
)

var broker = sync.OnceValue(func() *config.Broker {
	b, _, err := config.FromProperties(map[string]string{"log.flush.interval.messages": config.NoSyncs,
		"log." + config.FutureLimitKey: config.NoFutureLimit})
	if err != nil {
		panic(err) // the defaults are valid
	}
	return b
})

// LogConfig returns the configuration of a topic without settings, on a broker without syncs and without a limit for
// timestamps. So an append is confirmed in the caller's goroutine, a test decides what is durable, and fixed timestamps
// also work in simulated time. The caller may change it.
func LogConfig() *config.LogConfig { return broker().LogConfig(nil) }
