package convert

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/compat/kraft"
	"klamm/internal/config"
)

// Settings has the two configurations of a node.
type Settings struct {
	Direction    Direction
	Node         KafkaNode
	Klamm, Kafka map[string]string // Klamm is nil for a node that is only a controller
}

// controllerKeys are the settings by which KRaft's controllers decide. In klamm each broker can be the controller.
var controllerKeys = []string{
	"allow.everyone.if.no.acl.found", "alter.config.policy.class.name", "authorizer.class.name",
	"auto.leader.rebalance.enable", "create.topic.policy.class.name", "default.replication.factor",
	"delegation.token.secret.key", "delete.topic.enable", "min.insync.replicas", "num.partitions", "super.users",
	"unclean.leader.election.enable",
}

func ofController(settings map[string]string) map[string]string {
	out := map[string]string{}
	for _, key := range controllerKeys {
		if value, ok := settings[key]; ok {
			out[key] = value
		}
	}
	return out
}

// ForReport returns Report.Settings.
func (s Settings) ForReport() map[string]string {
	if s.Direction == ToKRaft {
		settings := ofController(config.EffectiveInKlamm(s.Klamm))
		for key := range config.ReplicationDefaults(1) { // the reader knows the size of the cluster
			if _, isSet := s.Klamm[key]; !isSet {
				delete(settings, key)
			}
		}
		return settings
	}
	return ofController(s.Kafka)
}

// Differences returns the settings whose effective values change for the node. A separate controller is compared with
// klamm's brokers, by the reports of the side that has run.
func (s Settings) Differences(p *Plan, reports []Report) (out []config.Difference) {
	forAll := p.Image.Configs[kraft.Resource{Type: kraft.BrokerResource}]
	own := p.Image.Configs[kraft.Resource{Type: kraft.BrokerResource, Name: fmt.Sprint(s.Node.ID)}]
	brokers := 0
	for _, r := range reports {
		if r.IsBroker {
			brokers++
		}
	}
	replication := config.ReplicationDefaults(brokers)
	compare := func(klamm, kafka map[string]string, keep func(map[string]string) map[string]string) {
		before, after := config.EffectiveInKlamm(replication, klamm, forAll, own), config.EffectiveInKafka4(kafka, forAll, own)
		if s.Direction == FromKRaft {
			before, after = after, before
		}
		for _, d := range config.Differences(keep(before), keep(after)) {
			if !slices.Contains(out, d) {
				out = append(out, d)
			}
		}
	}
	if s.Node.IsBroker {
		compare(s.Klamm, s.Kafka, maps.Clone)
	}
	for _, r := range reports {
		switch {
		case r.IsBroker == s.Node.IsBroker:
		case s.Direction == ToKRaft && r.IsBroker:
			compare(r.Settings, s.Kafka, ofController)
		case s.Direction == FromKRaft && s.Node.IsBroker:
			compare(s.Klamm, r.Settings, ofController)
		}
	}
	return out
}
