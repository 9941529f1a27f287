package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
)

// Restorable describes whether topics can be restored after a deletion.
type Restorable struct {
	// For is the time during which the topics can be restored. It is 0 if no topic can be restored.
	For time.Duration
	// Why is the reason for a For of 0, if that is not the retention of deleted topics.
	Why string
	// Unknown is the error if the controller does not answer.
	Unknown error
	// Final has the topics that are not kept although others are.
	Final []string
	// Lost has the partitions, such as orders-3, that only have in-sync copies on brokers of Apache Kafka. These keep no
	// data of deleted topics.
	Lost []string
	// Full has the brokers with a copy of the topics and a disk that has no room to keep them.
	Full klammapi.Brokers
}

// AtRisk reports whether records may be lost although the topics go to the trash.
func (r Restorable) AtRisk() bool { return len(r.Lost) > 0 || len(r.Full) > 0 }

// Restorable returns whether topics could be restored if they were deleted now.
func (c *Client) Restorable(ctx context.Context, topics []string) Restorable {
	var klamm klammapi.KlammBrokers
	now, err := c.Conn.Cluster(ctx)
	if err == nil {
		err = c.Conn.Ask(ctx, "/brokers", &klamm)
	}
	if isNotKlamm(err) {
		return Restorable{Why: fmt.Sprintf("broker %d, the controller, runs Apache Kafka, which keeps no deleted topics", now.Controller)}
	}
	if err != nil {
		return Restorable{Unknown: err}
	}
	settings, err := c.topicSettings(ctx, c.Conn.Kafka.Broker(int(now.Controller)), topics, topicRetentionKey)
	if err != nil {
		return Restorable{Unknown: err}
	}
	details, err := c.Conn.Admin.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return Restorable{Unknown: c.Conn.Failed("look up the topics", err)}
	}
	kept := map[string]time.Duration{}
	for _, t := range topics {
		if value, known := settings[t][topicRetentionKey]; known {
			kept[t] = Milliseconds(value)
		} else { // the user may not see the settings of the topic
			kept[t] = c.TrashRetention(ctx)
		}
	}
	r := restorable(kept, details, klamm.IDs)
	if r.For > 0 {
		r.Full = c.fullBrokers(ctx, details, slices.DeleteFunc(klamm.IDs, func(id int32) bool { return !slices.Contains(now.Brokers, id) }))
	}
	return r
}

// WithoutRoom returns the brokers whose disks have no room to keep deleted records of some topics, or with none, of any
// topic. An undo could then not bring them back.
func (c *Client) WithoutRoom(ctx context.Context, topics ...string) klammapi.Brokers {
	var klamm klammapi.KlammBrokers
	now, err := c.Conn.Cluster(ctx)
	if err != nil || c.Conn.Ask(ctx, "/brokers", &klamm) != nil {
		return nil
	}
	details, err := c.Conn.Admin.ListTopics(ctx, topics...)
	if err != nil {
		return nil
	}
	return c.fullBrokers(ctx, details, slices.DeleteFunc(klamm.IDs, func(id int32) bool { return !slices.Contains(now.Brokers, id) }))
}

// NoRoomText says why a deletion would be final.
func NoRoomText(full klammapi.Brokers) string {
	return "a disk of " + full.Named() + " has no room to keep the records for an undo"
}

// disksTimeout keeps a silent broker from delaying a deletion for long.
const disksTimeout = 2 * time.Second

// fullBrokers returns those of some brokers that have a copy of the topics, and remove deleted topics from a disk now.
// It returns none if the user may not see the disks.
func (c *Client) fullBrokers(ctx context.Context, details kadm.TopicDetails, ids []int32) (full klammapi.Brokers) {
	ctx, cancel := context.WithTimeout(ctx, disksTimeout)
	defer cancel()
	hasCopy := map[int32]bool{}
	details.EachPartition(func(p kadm.PartitionDetail) {
		for _, id := range p.Replicas {
			hasCopy[id] = true
		}
	})
	var brokers []klammapi.Broker
	for _, id := range slices.Sorted(slices.Values(ids)) {
		if hasCopy[id] {
			brokers = append(brokers, klammapi.Broker{ID: id})
		}
	}
	c.addStatus(ctx, brokers)
	for _, b := range brokers {
		if c.purgesAtOnce(ctx, b, details) {
			full = append(full, b.ID)
		}
	}
	return full
}

// purgesAtOnce reports whether the topics are too large for the trash on a volume of a broker, or may be.
func (c *Client) purgesAtOnce(ctx context.Context, b klammapi.Broker, topics kadm.TopicDetails) bool {
	return slices.ContainsFunc(b.Volumes, func(v klammapi.Volume) bool {
		if v.TrashMax < 0 {
			return false
		}
		dirs, err := c.Conn.Admin.DescribeBrokerLogDirs(ctx, b.ID, topics.TopicsSet())
		size, here := klammapi.Bytes(0), false
		for _, name := range v.Dirs {
			size, here = size+klammapi.Bytes(dirs[name].Size()), here || len(dirs[name].Topics) > 0
		}
		return err != nil || here && size >= v.TrashMax
	})
}

// restorable returns the answer for topics with their retentions after a deletion.
func restorable(kept map[string]time.Duration, details kadm.TopicDetails, klamm []int32) (r Restorable) {
	for _, t := range details.Sorted() {
		if kept[t.Topic] <= 0 {
			r.Final = append(r.Final, t.Topic)
			continue
		}
		r.For = min(cmp.Or(r.For, kept[t.Topic]), kept[t.Topic])
		for _, p := range t.Partitions.Sorted() {
			if !slices.ContainsFunc(p.ISR, func(id int32) bool { return slices.Contains(klamm, id) }) {
				r.Lost = append(r.Lost, fmt.Sprintf("%s-%d", t.Topic, p.Partition))
			}
		}
	}
	if r.For == 0 {
		r.Final = nil
	}
	return r
}

// Text returns the answer for people. them is "it" or "them".
func (r Restorable) Text(them string) string {
	switch {
	case r.Unknown != nil:
		return fmt.Sprintf("It is not known whether you can restore %s: %v.", them, strings.TrimSuffix(r.Unknown.Error(), "."))
	case r.Why != "":
		return fmt.Sprintf("You cannot restore %s: %s.", them, r.Why)
	case r.For == 0:
		return "You cannot restore " + them + "."
	case len(r.Full) > 0:
		return fmt.Sprintf("You may be unable to restore %s: %s.", them, NoRoomText(r.Full))
	}
	text := fmt.Sprintf("You can restore %s for %s", them, klammapi.Duration(r.For))
	if len(r.Final) > 0 {
		text += ", but not " + klammapi.Some(r.Final) + " (trash.retention.ms=0)"
	}
	if len(r.Lost) > 0 {
		text += fmt.Sprintf(". The records of %s are lost: no klamm broker is in sync there, and brokers of Apache Kafka keep no deleted topics", klammapi.Some(r.Lost))
	}
	return text + "."
}
