package peers

import (
	"maps"
	"slices"

	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Report returns the result of the comparison, for the findings.
func (s *Service) Report() klammapi.Comparison {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, d := s.o.Clock.Read(), compareDefaults(s.o.Config.SharedByBroker())
	d.AheadMs = s.clocks.differences(s.o.Broker, now)
	if len(d.Defaults)+len(d.Unreadable)+len(d.AheadMs) > 0 {
		d.Down = s.clocks.those(func(p *peer) bool { return p.Registration == 0 })
	}
	return klammapi.Comparison{Differences: d, JumpMs: now.Jump.Milliseconds(), Awaited: s.clocks.awaited(now)}
}

// compareDefaults compares each key among the brokers whose release has it.
func compareDefaults(all map[cluster.BrokerID]config.Shared) (d klammapi.Differences) {
	byKey := map[string]map[string]klammapi.Brokers{}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if all[id] == nil {
			d.Unreadable = append(d.Unreadable, int32(id))
		}
		for key, value := range all[id] {
			if byKey[key] == nil {
				byKey[key] = map[string]klammapi.Brokers{}
			}
			byKey[key][value] = append(byKey[key][value], int32(id))
		}
	}
	maps.DeleteFunc(byKey, func(_ string, values map[string]klammapi.Brokers) bool { return len(values) == 1 })
	if len(byKey) > 0 {
		d.Defaults = byKey
	}
	return d
}
