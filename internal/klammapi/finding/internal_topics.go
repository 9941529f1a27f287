package finding

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/internaltopic"
)

func (s State) internalTopicFindings() []Finding {
	out := s.missingInternalFindings()
	for _, topic := range internaltopic.Names() {
		out = append(out, s.changedInternalFindings(topic)...)
	}
	return out
}

// changedInternalFindings reports the changes that klamm refuses, if they were made in another way.
func (s State) changedInternalFindings(topic string) (out []Finding) {
	lacks, misplaced := map[string]bool{}, 0
	for _, b := range s.Brokers {
		for _, c := range b.ChangedInternal() {
			if c.Topic != topic {
				continue
			}
			misplaced += c.Misplaced
			for _, setting := range c.Lacks {
				lacks[setting] = true
			}
		}
	}
	t := internaltopic.Of(topic)
	if len(lacks) > 0 {
		out = append(out, Finding{Code: "internal-topic-retention", Severity: Error, Subject: "topic " + topic,
			What:  fmt.Sprintf("%s lacks %s.", topic, strings.Join(slices.Sorted(maps.Keys(lacks)), " and ")),
			Means: fmt.Sprintf("It can lose %s, which only shows when a coordinator loads it again.", t.State),
			Next:  shell.Command("klamm topic alter", topic, t.Lacks(nil))})
	}
	if misplaced > 0 {
		out = append(out, Finding{Code: "internal-topic-grown", Severity: Warning, Subject: "topic " + topic,
			What: fmt.Sprintf("Partitions were added to %s, so brokers no longer find the earlier state of %s.", topic,
				klammapi.Plural(misplaced, t.Key)),
			Means: fmt.Sprintf("The topic holds %s. Their clients start without that state, and may skip or repeat records.",
				t.State),
			Ends: "Partitions cannot be removed. This clears when that state has expired, or the topics that it " +
				"refers to are deleted.",
			Next: "Follow docs/reference/failures.md#an-internal-topic-was-changed."})
	}
	return out
}

// missingInternalFindings reports the internal topics that cannot be created. Clients only retry, mostly in silence.
func (s State) missingInternalFindings() (out []Finding) {
	for _, b := range s.Brokers {
		for _, l := range b.LacksOfBrokers() {
			waiting, settings := "Consumers with a group", fmt.Sprintf("%s=%d", l.Setting, l.Brokers)
			switch l.Topic {
			case "__transaction_state": // its default of two replicas in sync would be the next obstacle
				waiting, settings = "Producers with transactions", settings+" and transaction.state.log.min.isr=1"
			case "__share_group_state":
				waiting = "Share consumers"
			}
			out = append(out, Finding{Code: "too-few-brokers", Severity: Error, Subject: fmt.Sprintf("broker %d, %s", b.ID, l.Topic),
				What:  fmt.Sprintf("Broker %d cannot create %s with %d replicas on %s.", b.ID, l.Topic, l.Replicas, klammapi.Plural(l.Brokers, "running broker")),
				Means: waiting + " wait until it exists.",
				Ends:  fmt.Sprintf("Run %d brokers, or restart the broker with %s.", l.Replicas, settings),
				Next:  "klamm broker list"})
		}
	}
	return out
}
