package finding

import "fmt"

// newGroupFindings says why consumer groups or share groups are not offered.
func (s State) newGroupFindings() []Finding {
	g := s.Version.NewGroups
	if g == nil || g.Consumer && g.Share {
		return nil
	}
	f := Finding{Code: "new-groups-not-offered", Severity: Info, Subject: "cluster",
		Means: "Clients with group.protocol=consumer and share consumers fail with an unsupported version. Classic groups work."}
	const neither = "The new consumer protocol and share groups are disabled, because "
	switch {
	case len(g.KafkaBrokers) > 0:
		f.What = fmt.Sprintf(neither+"Kafka runs on %s.", g.KafkaBrokers.Named())
		f.Ends, f.Next = "They are enabled when all brokers run klamm.", "klamm broker list"
	case len(g.AbsentBrokers) > 0:
		f.What = fmt.Sprintf(neither+"Kafka may return on %s, with replicas of __consumer_offsets.", g.AbsentBrokers.Named())
		f.Ends, f.Next = "They are enabled when each has started with klamm, or its replicas are reassigned.",
			"klamm topic describe __consumer_offsets"
	case g.KeepsWayBack:
		f.What = fmt.Sprintf(neither+"Kafka could not read their records at inter.broker.protocol.version=%s.", g.Protocol)
		f.Ends = "They are enabled when all brokers have inter.broker.protocol.version=3.5 or higher, or have started on " +
			"etcd. You then cannot roll back to a Kafka before 3.5."
		f.Next = fmt.Sprintf("klamm config describe broker/%d", g.Broker)
	default:
		f.What = fmt.Sprintf("The new consumer protocol is disabled on broker %d, because its "+
			"group.coordinator.rebalance.protocols lacks consumer.", g.Broker)
		f.Means = "Clients with group.protocol=consumer fail with an unsupported version. Classic groups and share groups work."
		f.Ends, f.Next = "To enable it, restart the broker without that setting.",
			fmt.Sprintf("klamm config describe broker/%d", g.Broker)
	}
	return []Finding{f}
}

// wayBackFindings reports records that the Kafka of inter.broker.protocol.version cannot read.
func (s State) wayBackFindings() []Finding {
	g := s.Version.NewGroups
	if g == nil || g.OldestKafka == "" {
		return nil
	}
	return []Finding{{Code: "way-back-closed", Severity: Warning, Subject: "cluster",
		What: fmt.Sprintf("The logs need Kafka %s or later, although inter.broker.protocol.version is %s.", g.OldestKafka, g.Protocol),
		Means: fmt.Sprintf("They have records of %s, which keep working. An older Kafka cannot load such a partition, and "+
			"loses the other committed offsets or transactions in it.", g.NewerRecords),
		Ends: fmt.Sprintf("This clears when the brokers have inter.broker.protocol.version=%s or higher.", g.OldestKafka),
		Next: fmt.Sprintf("klamm config describe broker/%d", g.Broker)}}
}
