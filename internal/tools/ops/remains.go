package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// Remains says where deleted records of a topic remain.
type Remains struct {
	Topic  string `json:"topic"`
	Exists bool   `json:"exists"` // a topic has the name
	// Brokers have searched their disks, and with Backup the bucket.
	Brokers klammapi.Brokers `json:"brokers"`
	Backup  bool             `json:"backup"`
	// Places have such records, or could not be searched.
	Places []klammapi.Remnant `json:"places"`
	// Tombstones is set if one has the key. It has no value, and does not count as a place.
	Tombstones bool `json:"tombstones"`
}

// remainsWait is the time that a broker may need to read a topic and its backup.
const remainsWait = 6 * time.Hour

// Remains has all brokers search for the deleted records of a topic, and for deleted topics with its name.
func (c *Client) Remains(ctx context.Context, topic string, q klammapi.RemainsRequest) (*Remains, error) {
	if err := cluster.ValidateTopicName(topic); err != nil {
		return nil, &Error{Kind: Usage, Text: err.Error()}
	}
	now, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	body, _ := json.Marshal(q) // it has no value that can fail
	req := wire.OwnRequest{Path: klammapi.RemainsPrefix + topic, Body: body, WaitMs: int32(remainsWait.Milliseconds())}
	answers, errs := answersOf[klammapi.BrokerRemains](ctx, c, now.Brokers, req)
	if len(answers) == 0 && len(errs) > 0 {
		return nil, errs[now.Brokers[0]]
	}
	return joinRemains(topic, q, answers, errs), nil
}

// joinRemains adds up the responses, and reports what they do not cover.
func joinRemains(topic string, q klammapi.RemainsRequest, answers map[int32]klammapi.BrokerRemains,
	errs map[int32]error) *Remains {
	r := &Remains{Topic: topic, Brokers: slices.Sorted(maps.Keys(answers)), Places: []klammapi.Remnant{}}
	for id, err := range errs {
		r.addUnknown(id, "its disks", strings.TrimSuffix("The search has failed: "+err.Error(), ".")+".")
	}
	controller := int32(-1)
	for _, id := range r.Brokers {
		a := answers[id]
		r.Places = append(r.Places, a.Remnants...)
		r.Exists, r.Backup, r.Tombstones = r.Exists || a.TopicID != "", r.Backup || a.Backup, r.Tombstones || a.Tombstones
		if a.Controls {
			controller = id
		}
		for _, other := range a.Brokers {
			if _, answered := answers[other]; !answered && errs[other] == nil {
				r.addUnknown(other, "its disks", fmt.Sprintf("Broker %d is down. Start it, or wipe its disks and run: "+
					"klamm broker forget %d", other, other))
			}
		}
	}
	if controller < 0 {
		r.addUnknown(controller, "the controller", "No controller has answered. Try again.")
	} else {
		r.compareReplicas(answers, controller, q.Key != nil)
	}
	slices.SortFunc(r.Places, func(a, b klammapi.Remnant) int {
		return cmp.Or(cmp.Compare(b.Place, a.Place), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Where, b.Where))
	})
	r.Places = slices.Compact(r.Places)
	return r
}

func (r *Remains) addUnknown(broker int32, where, next string) {
	r.Places = append(r.Places, klammapi.Remnant{Broker: broker, Place: klammapi.InUnknown, Where: where, Next: next})
}

// compareReplicas reports those that may not know of a deletion, and so have not searched for its records.
func (r *Remains) compareReplicas(answers map[int32]klammapi.BrokerRemains, controller int32, forKey bool) {
	leaders := map[int32][]klammapi.SearchedReplica{}
	for id, a := range answers {
		if a.TopicID != answers[controller].TopicID {
			r.addUnknown(id, "its disks", "The broker and the controller disagree about the topic. Try again.")
		}
		for p, replica := range a.Replicas {
			if replica.Leads {
				leaders[p] = append(leaders[p], replica)
			}
		}
	}
	for p := range answers[controller].Partitions {
		name := cluster.TopicPartition{Topic: r.Topic, Partition: p}.String()
		if len(leaders[p]) != 1 {
			r.addUnknown(controller, name, "The partition has no leader that answers, or is changing it. See: klamm doctor")
			continue
		}
		for id, a := range answers {
			replica, has := a.Replicas[p]
			if has && !forKey && (replica.Start < leaders[p][0].Start || replica.End < leaders[p][0].Deletions) {
				r.addUnknown(id, name, "The replica has not copied all deletions yet. Try again when it has caught up.")
			}
		}
	}
}

// Steps returns the next steps, each once.
func (r *Remains) Steps() (steps []string) {
	for _, p := range r.Places {
		if step := string(p.Place) + ": " + p.Next; !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	return steps
}

// CheckErasure returns the sentence that follows a purge.
func CheckErasure(topic string) string {
	return "Check where records remain: " + shell.Command("klamm topic remains", topic)
}
