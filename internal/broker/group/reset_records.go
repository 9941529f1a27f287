package group

import (
	"encoding/json"
	"strings"

	"klamm/internal/protocol/cluster"
)

// The resets of a group in a topic, and the fetches of a client, are stored as the tombstone of an offset for a topic
// name that is not valid. So Kafka ignores them, and compaction removes them in the end. Record.Resets has the content.

const (
	resetTopicPrefix   = "reset:"
	fetchedTopicPrefix = "fetched:"
)

type storedReset struct {
	Partitions []int32 `json:"partitions,omitempty"` // all if it is left out
	// Until is reset.until as a time of day.
	Until        Time            `json:"until,omitempty"`
	KeepsCommits bool            `json:"keeps_commits,omitempty"`
	Outdated     bool            `json:"outdated,omitempty"`
	At           Time            `json:"at,omitempty"`
	Deleted      []byte          `json:"deleted,omitempty"`
	Starts       map[int32]int64 `json:"starts,omitempty"`
	Lends        bool            `json:"lends,omitempty"`
	Lent         []int32         `json:"lent,omitempty"`
}

func (c *Core) storeResets(id, topic string) {
	var stored []storedReset
	for _, r := range c.resets[id].byTopic[topic] {
		s := storedReset{Partitions: r.partitions, KeepsCommits: r.kind == withheld, Outdated: r.kind == outdated,
			At: r.at, Starts: r.starts, Lends: r.lends, Lent: r.lent}
		if r.until != 0 {
			s.Until = r.until + c.shift
		}
		if !r.deleted.IsZero() {
			s.Deleted = r.deleted[:]
		}
		stored = append(stored, s)
	}
	c.storeBeside(id, resetTopicPrefix+topic, stored)
}

func (c *Core) storeFetched(id, key string, f *fetchedSince) {
	c.storeBeside(id, fetchedTopicPrefix+key, f)
}

func (c *Core) storeBeside(id, keyTopic string, content any) {
	data, _ := json.Marshal(content) // it cannot fail for these types
	c.write(id, []Record{{Key: offsetKey(id, cluster.TopicPartition{Topic: keyTopic}), Resets: data}})
}

// loadBeside applies a record with Resets.
func (c *Core) loadBeside(id, keyTopic string, data []byte) {
	var resets []storedReset
	var fetched fetchedSince
	if topic, ok := strings.CutPrefix(keyTopic, resetTopicPrefix); ok && json.Unmarshal(data, &resets) == nil {
		c.loadResets(id, topic, resets)
	} else if key, ok := strings.CutPrefix(keyTopic, fetchedTopicPrefix); ok && json.Unmarshal(data, &fetched) == nil {
		c.keepFetched(id, key, &fetched)
	}
}

// loadResets has no proofs, so all members follow an unfinished reset again.
func (c *Core) loadResets(id, topic string, stored []storedReset) {
	var resets []*reset
	for _, s := range stored {
		r := &reset{kind: dropped, number: unfinishedAtLoad, partitions: s.Partitions, at: s.At,
			lending: lending{starts: s.Starts, lends: s.Lends, lent: s.Lent}}
		copy(r.deleted[:], s.Deleted)
		if s.KeepsCommits {
			r.kind = withheld
		} else if s.Outdated {
			r.kind = outdated
		}
		if s.Until != 0 {
			r.number, r.until = ProofAtLoad, min(s.Until-c.shift, c.now+drainMs) // the former clock may have been ahead
		} else if r.kind != withheld {
			r.fetched, r.deletedAt = map[int32]bool{}, c.now
		}
		resets = append(resets, r)
	}
	c.openResets(id).byTopic[topic] = resets
}

// continueResets ends the load of the resets.
func (c *Core) continueResets() {
	c.reviewAll()
	for _, id := range sortedKeys(c.resets) {
		if revoker := c.groups[id].revoker(); revoker != nil && c.resets[id].latest == unfinishedAtLoad {
			revoker.Revoke("the former coordinator has not finished a reset of its positions")
		}
	}
}

// forgetResets ends the resets of a group that is deleted.
func (c *Core) forgetResets(id string) {
	if all := c.resets[id]; all != nil {
		for _, topic := range sortedKeys(all.byTopic) {
			c.storeBeside(id, resetTopicPrefix+topic, []storedReset{})
		}
		delete(c.resets, id)
	}
}
