package klammapi

import "klamm/internal/protocol/cluster"

// RackRisks counts, by topic, the partitions that would be offline or below min.insync.replicas without one rack.
type RackRisks struct {
	Misplaced   map[string]int `json:"misplaced,omitempty"`   // an even spread over the racks would do better
	Unavoidable map[string]int `json:"unavoidable,omitempty"` // they need more racks or replicas
}

// Racks judges the placement of partitions. Add all brokers first. The zero value has none.
type Racks struct {
	Risks RackRisks
	of    map[int32]string
	open  map[string]int // the number of brokers that can get replicas
}

// AddBroker adds a live broker. Those without a rack count as one rack, as they do when replicas are placed.
func (r *Racks) AddBroker(id int32, rack string, isRetired bool) {
	if r.of == nil {
		r.of, r.open = map[int32]string{}, map[string]int{}
		r.Risks = RackRisks{map[string]int{}, map[string]int{}}
	}
	r.of[id] = rack
	if !isRetired {
		r.open[rack]++
	}
}

// AddPartition judges a partition with inSync replicas in its ISR. It skips an under-replicated one, whose replicas may
// be those of a reassignment, or on brokers whose racks are unknown.
func (r *Racks) AddPartition(topic string, replicas []int32, inSync, minISR int) {
	n := len(replicas)
	if len(r.open) < 2 || inSync < n || topic == cluster.AuditTopic {
		return
	}
	switch now := serviceWith(n-r.mostInOne(replicas), minISR); {
	case now < serviceWith(n-r.mostIfSpread(n), minISR):
		r.Risks.Misplaced[topic]++
	case now < serviceWith(n-1, minISR): // otherwise the loss of one broker is as bad, which TopicsAtRisk reports
		r.Risks.Unavoidable[topic]++
	}
}

// mostInOne returns the largest number of replicas that are known to share a rack.
func (r *Racks) mostInOne(replicas []int32) (most int) {
	counts := map[string]int{}
	for _, id := range replicas {
		if rack := r.of[id]; rack != "" {
			counts[rack]++
			most = max(most, counts[rack])
		}
	}
	return most
}

// mostIfSpread returns the largest number of replicas in one rack if n of them are spread evenly.
func (r *Racks) mostIfSpread(n int) int {
	for most := 1; most < n; most++ {
		room := 0
		for _, brokers := range r.open {
			room += min(brokers, most)
		}
		if room >= n {
			return most
		}
	}
	return n
}

// service is what a partition can do, from the least to the most.
type service int

const (
	servesNothing service = iota
	servesReads
	servesWrites
)

func serviceWith(replicas, minISR int) service {
	switch {
	case replicas == 0:
		return servesNothing
	case replicas < minISR:
		return servesReads
	}
	return servesWrites
}
