package config

// coordinatorKeys are about groups, offsets and transactions.
var coordinatorKeys = []*Definition{
	def("group.consumer.assignors", List, "org.apache.kafka.coordinator.group.assignor.UniformAssignor,org.apache.kafka.coordinator.group.assignor.RangeAssignor", Medium, nil, "Assignors of the consumer group protocol on the broker's side."),
	def("group.consumer.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Heartbeat interval given to members of consumer groups."),
	def("group.consumer.max.heartbeat.interval.ms", Int, "15000", Medium, atLeast(1), "Largest heartbeat interval a consumer group may set."),
	def("group.consumer.max.session.timeout.ms", Int, "60000", Medium, atLeast(1), "Largest session timeout a consumer group may set."),
	def("group.consumer.max.size", Int, "2147483647", Medium, atLeast(1), "Maximum number of members of a consumer group."),
	internal(def("group.consumer.migration.policy", String, "disabled", Medium, oneOfAnyCase("DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"), "Which ways a group may change between the classic and the consumer protocol.")),
	def("group.consumer.min.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Smallest heartbeat interval a consumer group may set."),
	def("group.consumer.min.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Smallest session timeout a consumer group may set."),
	def("group.consumer.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Session timeout of members of consumer groups."),
	def("group.coordinator.append.linger.ms", Int, "10", Medium, atLeast(0), "Time for which the group coordinator collects writes."),
	internal(def("group.coordinator.new.enable", Boolean, "false", Medium, nil, "Switch of Kafka's newer group coordinator.")),
	def("group.coordinator.rebalance.protocols", List, "classic", Medium, oneOf("consumer", "classic", "share", "unknown"), "Group protocols that are served."),
	def("group.coordinator.threads", Int, "1", Medium, atLeast(1), "Threads of the group coordinator."),
	def("offsets.commit.required.acks", Short, "-1", High, nil, "Number of acks that an offset commit waits for. Only -1 (all) is useful."),
	def("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", Low, atLeast(1), "How often the coordinator looks for transactions that have timed out."),
}
