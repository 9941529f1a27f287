package topics

import (
	"context"
	"fmt"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
)

// Consumers keep their positions by the name of a topic. If that passes to a restored topic while a member has a
// partition, it reads old records: from its position in the other topic, or by auto.offset.reset if it has found no
// offsets while the name was free. So the members give up the topic first, and the restore waits for that. Nothing is
// stored meanwhile: if its client gives up, they get their partitions back.

// revocationPoll is the pause between two attempts of such a restore.
const revocationPoll = 250 * time.Millisecond

// namedGroupsMax limits the groups in a message.
const namedGroupsMax = 3

// takesName reports whether a restoration is the first step that gives its topic the name.
func (c *Creation) takesName(present *Stored, validateOnly bool) bool {
	switch {
	case c.has(swapKey, swapBegins):
		return true
	case validateOnly:
		return false
	}
	return c.merges(present) || !present.reservation.WasRead()
}

// awaitRevocation returns an error while a member may still have a partition of the topic with the name. It then marks
// the item for another attempt.
func (m *Manager) awaitRevocation(ctx context.Context, c *Creation, present *Stored) cluster.APIError {
	if !m.Recovery.Merges() {
		return cluster.APIError{}
	}
	holding, err := m.Recovery.Withhold(ctx, c.Name)
	if !present.Exists { // producers wait, and the reset that follows keeps groups from skipping records
		err = nil
	}
	c.awaitsGroups = err != nil || len(holding) > 0
	switch {
	case err != nil:
		return cluster.Errorf(cluster.ReplicaNotAvailable, "The groups that read topic '%s' must give it up first, and a "+
			"coordinator cannot be asked: %v. Nothing has changed. Try again.", c.Name, err)
	case len(holding) > 0:
		return cluster.Errorf(cluster.ReplicaNotAvailable, "%s%s to give up topic '%s'. A blocked member is removed after "+
			"its max.poll.interval.ms, and a dead one after its session.timeout.ms.", cluster.AwaitsMembersNote,
			describeGroups(holding, c.Rights.DescribeGroup), c.Name)
	}
	return cluster.APIError{}
}

// describeGroups names the first groups that the client may see. mayDescribe may be nil.
func describeGroups(ids []string, mayDescribe func(string) bool) string {
	var named []string
	for _, id := range ids {
		if len(named) < namedGroupsMax && mayDescribe != nil && mayDescribe(id) {
			named = append(named, fmt.Sprintf("%.100q", id))
		}
	}
	switch others := len(ids) - len(named); {
	case len(named) == 0 && others == 1:
		return "a group"
	case len(named) == 0:
		return fmt.Sprintf("%d groups", others)
	case len(ids) == 1:
		return "group " + named[0]
	case others > 0:
		return fmt.Sprintf("the groups %s and %d more", strings.Join(named, ", "), others)
	}
	return "the groups " + strings.Join(named, ", ")
}
