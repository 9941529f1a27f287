package config

// coordinatorKeys are about groups, offsets and transactions.
var coordinatorKeys = []*Definition{
	def("group.coordinator.append.linger.ms", Int, "10", Medium, atLeast(-1), "Time for which the group coordinator collects writes."),
	internal(def("group.coordinator.new.enable", Boolean, "false", Medium, nil, "Switch of Kafka's newer group coordinator.")),
	def("group.coordinator.threads", Int, "1", Medium, atLeast(1), "Threads of the group coordinator."),
	def("offsets.commit.required.acks", Short, "-1", High, nil, "Number of acks that an offset commit waits for. Only -1 (all) is useful."),
	def("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", Low, atLeast(1), "How often the coordinator looks for transactions that have timed out."),
}
