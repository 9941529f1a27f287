package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// BrokerRemoval describes the removal of a broker that will not return.
type BrokerRemoval struct {
	Broker    int32               `json:"broker"`
	Plan      *Plan               `json:"plan"`      // moves its copies to other brokers
	Bytes     klammapi.Bytes      `json:"bytes"`     // to copy
	Lost      []string            `json:"lost"`      // partitions of which only this broker has all records
	Leftovers []klammapi.Leftover `json:"leftovers"` // replicas that the broker would have to remove if it returned
	Deletions []string            `json:"deletions"` // topics whose deletion waits for the broker
	Trash     []TrashLoss         `json:"trash"`     // deleted topics with copies on the broker
	// HoldsVersion reports that the cluster's version waits for the broker, which last ran an older release.
	HoldsVersion bool `json:"holdsVersion"`
	// IsMember reports that it was not given up yet, so the others may keep records for its defaults and its clock.
	IsMember bool `json:"isMember"`
	Replicas int  `json:"replicas"` // that it has, also those that are moving away
	// IsRetired reports that a decommission keeps replicas away from its id.
	IsRetired bool `json:"isRetired"`
	// EndsThrottle reports that this completes a decommission, whose throttle is still set.
	EndsThrottle bool `json:"endsThrottle"`
	HasMember    bool `json:"hasMember"` // of etcd
	// Successor starts an etcd member in its place. It is nil if none is needed or none can.
	Successor *klammapi.Succession `json:"successor"`
	// Voters is the number of etcd's members afterwards; 0 if the removal does not change them.
	Voters int `json:"voters"`
}

// TrashLoss is a topic in the trash that will be restored without a broker.
type TrashLoss struct {
	Topic   string  `json:"topic"`
	TopicID string  `json:"topicId"`
	Lost    []int32 `json:"lost"` // partitions that may then lack records
}

// PlanBrokerRemoval returns the effects of removing a broker. It returns an error if the broker is running. successor
// is as in RetirementOptions.
func (c *Client) PlanBrokerRemoval(ctx context.Context, id int32, successor string) (*BrokerRemoval, error) {
	all, err := c.BrokerList(ctx)
	if err != nil {
		return nil, err
	}
	f := &BrokerRemoval{Broker: id, Plan: &Plan{Version: 1, Partitions: []Move{}}, Lost: []string{}, Leftovers: []klammapi.Leftover{}, Deletions: []string{}, Trash: []TrashLoss{}}
	at := slices.IndexFunc(all, func(b klammapi.Broker) bool { return b.ID == id })
	if at >= 0 && !all[at].Away() {
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("broker %d is running", id), Next: fmt.Sprintf("To empty it: klamm broker decommission %d", id)}
	}
	if err := c.checkSeesAll(ctx, id); err != nil {
		return nil, err
	}
	left, err := c.Leftovers(ctx)
	if err != nil && !isNotKlamm(err) {
		return nil, err
	}
	f.Leftovers = append(f.Leftovers, slices.DeleteFunc(left, func(l klammapi.Leftover) bool { return l.Broker != id })...)
	deletions, err := c.Deletions(ctx)
	if err != nil && !isNotKlamm(err) {
		return nil, err
	}
	for _, d := range deletions {
		if d.EndedAt == nil && slices.Contains(d.Absent(), id) {
			f.Deletions = append(f.Deletions, d.Topic)
		}
	}
	trash, err := c.DeletedTopics(ctx)
	if err != nil && !isNotKlamm(err) {
		return nil, err
	}
	for _, d := range trash {
		if lost, absent := d.Absent[id]; absent {
			f.Trash = append(f.Trash, TrashLoss{d.Topic, d.TopicID, lost})
		}
	}
	if v, err := c.ClusterVersion(ctx); err == nil { // Kafka has none
		f.IsMember = v.Has(id)
		f.HoldsVersion = slices.ContainsFunc(v.Brokers, func(b klammapi.BrokerVersion) bool { return b.ID == id && b.Supports < v.Newest().Supports })
	}
	if err := c.planDeparture(ctx, f, all, successor); err != nil {
		return nil, err
	}
	if at < 0 {
		if !f.isKnown() && len(f.Deletions) == 0 && f.Successor == nil {
			return nil, c.noSuchBroker(ctx, id, all)
		}
		return f, nil
	}
	f.Replicas = all[at].Copies
	m, err := c.Conn.Admin.Metadata(ctx)
	if err != nil {
		return nil, c.Conn.Failed("ask for partitions", err)
	}
	m.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if slices.Equal(p.ISR, []int32{id}) {
			f.Lost = append(f.Lost, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
		}
	})
	slices.Sort(f.Lost)
	if f.Plan, err = c.planMoves(ctx, m, Target{Without: []int32{id}, Least: true}); err != nil {
		return nil, orReplace(err, id)
	}
	for _, move := range f.Plan.Partitions {
		f.Bytes += move.Bytes
	}
	return f, nil
}

// isKnown reports whether the metadata store has more about the broker than its assignments.
func (f *BrokerRemoval) isKnown() bool {
	return len(f.Leftovers)+len(f.Trash) > 0 || f.IsMember || f.HasMember || f.IsRetired
}

// planDeparture adds what a decommission has left, and the broker's etcd member.
func (c *Client) planDeparture(ctx context.Context, f *BrokerRemoval, all []klammapi.Broker, successor string) error {
	retired, err := c.Retired(ctx)
	if err != nil {
		return err
	}
	if f.IsRetired = slices.Contains(retired, f.Broker); f.IsRetired {
		note, _, err := c.keptThrottles(ctx)
		if err != nil {
			return err
		}
		f.EndsThrottle = note != nil
	}
	members, err := c.EtcdMembers(ctx)
	if err != nil && !isNotKlamm(err) {
		return err
	}
	if klammapi.RunsMember(members, f.Broker) {
		return &Error{Kind: Failed, Text: fmt.Sprintf("broker %d is not registered, but its etcd member runs", f.Broker),
			Next: "It may be starting: check /readyz on its HTTP listener. To remove it anyway, stop it first."}
	}
	f.HasMember, _ = klammapi.MemberOf(members, f.Broker)
	f.Successor, err = c.planSuccession(ctx, f.Broker, members, staying(all, f.Broker, retired), successor)
	if err != nil && (successor != "" || !errors.Is(err, errNoSuccessor)) {
		return err // without a successor, etcd loses nothing with a member that is gone
	}
	if f.HasMember || f.Successor != nil {
		f.Voters = votersAfter(members, f.Broker, f.Successor)
	}
	return nil
}

func votersAfter(members []klammapi.EtcdMember, leaving int32, s *klammapi.Succession) (n int) {
	for _, m := range members {
		if m.Broker != fmt.Sprint(leaving) && (s == nil || m.Address != s.Address) {
			n++
		}
	}
	if s != nil {
		n++
	}
	return n
}

// Forget starts the moves of a broker's removal, removes its etcd member and its throttle, deletes the list of its
// leftovers, gives up its copies in the trash, and ends the deletions that wait for it. Its successor comes first; see
// AwaitSuccessor. When the moves have ended, a new plan has the rest.
func (c *Client) Forget(ctx context.Context, f *BrokerRemoval) error {
	if len(f.Plan.Partitions) > 0 {
		if _, err := c.StartPlan(ctx, f.Plan); err != nil {
			return err
		}
	}
	if f.isKnown() {
		req := &wire.OwnRequest{Path: fmt.Sprintf("/brokers/%d/leftovers", f.Broker), Body: []byte("{}"), WaitMs: dismissWaitMs}
		if err := c.Conn.Send(ctx, -1, req, &struct{}{}); err != nil {
			return err
		}
	}
	for _, topic := range f.Deletions {
		if err := c.FinishDeletion(ctx, topic, f.Broker); err != nil {
			return err
		}
	}
	if f.IsRetired && f.Replicas == 0 {
		if err := c.endRetirement(ctx, f); err != nil {
			return err
		}
	}
	return c.checkMemberIsGone(ctx, f)
}

// endRetirement frees the id of an empty broker. Other reassignments keep the throttle.
func (c *Client) endRetirement(ctx context.Context, f *BrokerRemoval) error {
	if f.EndsThrottle {
		if _, err := c.FinishBalance(ctx); err != nil {
			return err
		}
	}
	return c.CancelRetirement(ctx, f.Broker)
}

// checkMemberIsGone notices a controller of 0.6.0, which leaves the etcd member of a forgotten broker.
func (c *Client) checkMemberIsGone(ctx context.Context, f *BrokerRemoval) error {
	if !f.HasMember {
		return nil
	}
	members, err := c.EtcdMembers(ctx)
	if has, _ := klammapi.MemberOf(members, f.Broker); !has {
		return err
	}
	return &Error{Kind: Partial, Text: fmt.Sprintf("the controller has not removed the etcd member of broker %d", f.Broker),
		Next: fmt.Sprintf("Run on the host of a broker: klamm cluster members remove %d --config server.properties", f.Broker)}
}

// MovesFrom returns the running reassignments that take a replica from a broker.
func (c *Client) MovesFrom(ctx context.Context, id int32) ([]Reassignment, error) {
	all, err := c.Reassignments(ctx)
	return slices.DeleteFunc(all, func(m Reassignment) bool { return !slices.Contains(m.Copies, id) }), err
}
