package cluster

// MarkerStamp identifies one attempt of a coordinator to write a transaction marker. Before transaction.version 2, the
// markers of all transactions of a producer look the same. So one that arrives late could end the next transaction.
//
// That transaction only begins after the coordinator's latest attempt has succeeded. So a leader accepts no attempt
// after a later one. It only remembers the attempts of its own leader epoch, and refuses those for other epochs.
//
// Markers of Kafka's coordinators and of administrators have the zero stamp.
type MarkerStamp struct {
	LeaderEpoch LeaderEpoch // of the partition that gets the marker, in the coordinator's metadata
	Term        LeaderEpoch // of the coordinator's partition of __transaction_state
	BrokerEpoch BrokerEpoch // of the coordinator, whose numbers begin again when it restarts
	Number      uint64      // increases with each attempt, from 1
}

// IsZero reports whether the marker has no stamp.
func (s MarkerStamp) IsZero() bool { return s == MarkerStamp{} }

// IsLate reports whether the attempt is the one that was last written for its producer, or an earlier one. Attempts of
// different terms are not compared, because the coordinator epochs in the log order them.
func (s MarkerStamp) IsLate(written MarkerStamp) bool {
	switch {
	case written.IsZero(), s.LeaderEpoch != written.LeaderEpoch, s.Term != written.Term:
		return false
	case s.BrokerEpoch != written.BrokerEpoch:
		return s.BrokerEpoch < written.BrokerEpoch
	}
	return s.Number <= written.Number
}
