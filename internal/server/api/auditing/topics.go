package auditing

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
)

// UndoOfCreation returns no command for an internal topic, because that holds the state of all clients.
func UndoOfCreation(topic string) string {
	if cluster.IsInternalTopic(topic) {
		return ""
	}
	return shell.Command("klamm topic delete", topic)
}

// TopicsCreated describes the topics that a request has created.
func TopicsCreated(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.CreateTopicsRequest)
	if req.ValidateOnly {
		return nil
	}
	restored := map[string]bool{}
	for _, t := range req.Topics {
		restored[t.Topic] = slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == "trash.restore" })
	}
	return func(answer wire.Response) (out []Item) {
		for _, t := range answer.(*kmsg.CreateTopicsResponse).Topics {
			verb := "create"
			if restored[t.Topic] {
				verb = "restore"
			}
			out = append(out, Item{What: verb + " topic " + t.Topic, Topic: t.Topic, Undo: UndoOfCreation(t.Topic), Code: t.ErrorCode})
		}
		return out
	}
}

// TopicsDeleted describes the topics that a request has deleted.
func TopicsDeleted(b *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.DeleteTopicsRequest)
	names := slices.Clone(req.TopicNames) // before version 6
	image := b.Cache.Image()
	for _, t := range req.Topics {
		name, _ := image.TopicName(t.TopicID)
		if t.Topic != nil {
			name = *t.Topic
		}
		names = append(names, name)
	}
	undos := map[string]string{}
	for name, id := range b.keptTopics(r, names) {
		undos[name] = undoOfDeletion(name, id)
	}
	return func(answer wire.Response) (out []Item) {
		for _, t := range answer.(*kmsg.DeleteTopicsResponse).Topics {
			if t.Topic == nil {
				continue // the client may not see the name
			}
			out = append(out, Item{What: "delete topic " + *t.Topic, Topic: *t.Topic, Undo: undos[*t.Topic], Code: t.ErrorCode})
		}
		return out
	}
}

// undoOfDeletion returns a command with the topic's id, because a name stands for the last topic deleted under it.
func undoOfDeletion(name string, id cluster.TopicID) string {
	if text := id.String(); !id.IsZero() && text[0] != '-' { // old Kafka made ids that look like options
		name = text
	}
	return shell.Command("klamm trash restore", name)
}

// PartitionsCreated describes the partitions that a request has created.
func PartitionsCreated(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.CreatePartitionsRequest)
	if req.ValidateOnly {
		return nil
	}
	counts := map[string]int32{}
	for _, t := range req.Topics {
		counts[t.Topic] = t.Count
	}
	return func(answer wire.Response) (out []Item) {
		for _, t := range answer.(*kmsg.CreatePartitionsResponse).Topics {
			out = append(out, Item{What: fmt.Sprintf("increase topic %s to %s", t.Topic, partitionCount(int(counts[t.Topic]))),
				Topic: t.Topic, Code: t.ErrorCode})
		}
		return out
	}
}

// RecordsDeleted describes the records that a request has deleted.
func RecordsDeleted(*Broker, *wire.Request) func(wire.Response) []Item {
	return func(answer wire.Response) (out []Item) {
		for _, t := range answer.(*kmsg.DeleteRecordsResponse).Topics {
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
				return fmt.Sprintf("delete records of topic %s in %s", t.Topic, partitionCount(n))
			})...)
		}
		for i := range out {
			out[i].Target = &undo.Target{Topic: out[i].Topic}
		}
		return out
	}
}

// byOutcome returns one change for each error code among the partitions of a topic. what describes the change of n
// partitions.
func byOutcome(topic string, partitions int, code func(i int) int16, what func(n int) string) (out []Item) {
	codes := map[int16]int{}
	for i := range partitions {
		codes[code(i)]++
	}
	for _, code := range slices.Sorted(maps.Keys(codes)) {
		out = append(out, Item{What: what(codes[code]), Topic: topic, Code: code})
	}
	return out
}

// LeadersElected describes the leaders that a request has elected.
func LeadersElected(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	kind := "preferred"
	if r.Msg.(*kmsg.ElectLeadersRequest).ElectionType != 0 {
		kind = "unclean"
	}
	return func(answer wire.Response) (out []Item) {
		for _, t := range answer.(*kmsg.ElectLeadersResponse).Topics {
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
				return fmt.Sprintf("elect %s leaders for %s of topic %s", kind, partitionCount(n), t.Topic)
			})...)
		}
		return out
	}
}

// ReplicasMoved describes the replicas that a request has moved.
func ReplicasMoved(b *Broker, _ *wire.Request) func(wire.Response) []Item {
	return func(answer wire.Response) (out []Item) {
		for _, t := range answer.(*kmsg.AlterReplicaLogDirsResponse).Topics {
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
				return fmt.Sprintf("move %s of topic %s to another log dir of broker %d", partitionCount(n), t.Topic, b.ID)
			})...)
		}
		return out
	}
}

func partitionCount(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprint(n, " partitions")
}
