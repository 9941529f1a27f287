package metrics

import (
	"os"
	"strconv"
	"strings"
)

// Kafka's BrokerState for a broker that starts, and for one that serves clients.
const (
	stateStarting = 1
	stateRunning  = 3
)

// Process covers the broker's state, and the disk IO of its process.
func Process(serves func() bool) Source {
	return func(e emitter) {
		state := stateStarting
		if serves() {
			state = stateRunning
		}
		const p = "kafka_server_kafkaserver_"
		e.gauge(p+"brokerstate", "3 if clients can work with the broker, otherwise 1", float64(state))
		text, err := os.ReadFile("/proc/self/io") // only Linux has it
		if err != nil {
			return
		}
		for _, line := range strings.Split(string(text), "\n") {
			key, value, _ := strings.Cut(line, ": ")
			n, err := strconv.ParseInt(value, 10, 64)
			switch {
			case err != nil:
			case key == "read_bytes":
				e.counter(p+"linux_disk_read_bytes", "bytes read from disks", float64(n))
			case key == "write_bytes":
				e.counter(p+"linux_disk_write_bytes", "bytes written to disks", float64(n))
			}
		}
	}
}
