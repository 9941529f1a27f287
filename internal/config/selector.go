package config

import "slices"

// Kafka's replica selectors, by the names of their classes. Without a selector consumers read from leaders, too.
const (
	rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	leaderSelector    = "org.apache.kafka.common.replica.LeaderSelector"
)

// checkSelector refuses the classes of users. klamm cannot run them, so clients would read from leaders, which causes
// unexpected traffic between racks.
func (c *checker) checkSelector() {
	if class := c.text("replica.selector.class"); class != "" && !slices.Contains([]string{rackAwareSelector, leaderSelector}, class) {
		c.fault("replica.selector.class", "klamm loads no Java classes: use %s, which is built in, or remove the key to let consumers read from leaders", rackAwareSelector)
	}
}

// RackAwareReads reports whether consumers are sent to the replicas in their racks.
func (b *Broker) RackAwareReads() bool { return b.ReplicaSelector == rackAwareSelector }
