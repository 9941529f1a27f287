package finding

import (
	"fmt"
	"slices"

	"klamm/internal/klammapi"
)

// storeFindings reports what the brokers know about the etcd with the cluster's state.
func (s State) storeFindings() []Finding {
	const frozen = "Clients can produce and consume, but topics and settings cannot change, no new leader is elected, and no broker can start."
	var out []Finding
	for _, b := range s.Brokers {
		subject := fmt.Sprintf("broker %d", b.ID)
		switch store := b.Store(); {
		case store.SteppedAside:
			out = append(out, Finding{Code: "store-full", Severity: Warning, Subject: subject,
				What:  fmt.Sprintf("The etcd member of broker %d has stopped, because its disk was almost full.", b.ID),
				Means: "etcd tolerates one failure less.", Ends: "Free some space in etcd.data.dir and restart the broker.",
				Next: "klamm cluster members list"})
		case store.Full && store.Place == klammapi.StoreHere:
			out = append(out, Finding{Code: "store-full", Severity: Error, Subject: subject,
				What:  fmt.Sprintf("etcd on broker %d has no space left.", b.ID),
				Means: frozen,
				Ends:  "This clears when the disk of etcd.data.dir has free space, and the database is below its limit.",
				Next:  "klamm broker list"})
		}
	}
	// A broker without a member repeats what the broker of the full member reports.
	if s.anyStore(func(store klammapi.StoreStatus) bool { return store.Full && store.Place == klammapi.StoreExternal }) {
		out = append(out, Finding{Code: "store-full", Severity: Error, Subject: "cluster",
			What: "The external etcd is full (alarm NOSPACE).", Means: frozen,
			Ends: "Run etcdctl compact, etcdctl defrag and etcdctl alarm disarm, and start etcd with " +
				"--auto-compaction-retention=1h.",
			Next: "etcdctl endpoint status"})
	}
	return out
}

func (s State) anyStore(holds func(klammapi.StoreStatus) bool) bool {
	return slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return holds(b.Store()) })
}
