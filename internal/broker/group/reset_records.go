package group

import (
	"encoding/json"
	"strings"

	"klamm/internal/protocol/cluster"
)

// The resets of a group in a topic are stored as the tombstone of an offset for a topic name that is not valid. So
// Kafka and earlier releases ignore them, and compaction removes them in the end. Record.Resets has the content.

const resetTopicPrefix = "reset:"

type storedReset struct {
	Partitions []int32 `json:"partitions,omitempty"` // all if it is left out
	// Until is the time of day at which the reset ends. It is left out while members owe their proof.
	Until        Time `json:"until,omitempty"`
	KeepsCommits bool `json:"keeps_commits,omitempty"`
}

func (c *Core) storeResets(id, topic string) {
	var stored []storedReset
	for _, r := range c.resets[id].byTopic[topic] {
		s := storedReset{Partitions: r.partitions, KeepsCommits: r.keepsCommits}
		if r.until != 0 {
			s.Until = r.until + c.shift
		}
		stored = append(stored, s)
	}
	data, _ := json.Marshal(stored) // it cannot fail for these types
	c.write(id, []Record{{Key: offsetKey(id, cluster.TopicPartition{Topic: resetTopicPrefix + topic}), Resets: data}})
}

// loadResets applies a record with Resets. The proofs of members are not stored, so all of them follow an unfinished
// reset again.
func (c *Core) loadResets(id, keyTopic string, data []byte) {
	topic, isReset := strings.CutPrefix(keyTopic, resetTopicPrefix)
	var stored []storedReset
	if !isReset || json.Unmarshal(data, &stored) != nil {
		return
	}
	var resets []*reset
	for _, s := range stored {
		r := &reset{scope: scope{unfinishedAtLoad, s.Partitions}, keepsCommits: s.KeepsCommits}
		switch {
		case s.Until != 0:
			r.number, r.until = ProofAtLoad, min(s.Until-c.shift, c.now+returnMs) // the former clock may have been ahead
		case !s.KeepsCommits:
			r.fetched = map[int32]bool{}
		}
		if r.isOpen(c.now) {
			resets = append(resets, r)
		}
	}
	if len(resets) > 0 {
		c.openResets(id).byTopic[topic] = resets
	} else if all := c.resets[id]; all != nil {
		delete(all.byTopic, topic)
	}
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
