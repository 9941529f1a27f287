package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Retired returns the brokers that get no new copies, because they are being removed or were removed.
func (c *Client) Retired(ctx context.Context) (klammapi.Brokers, error) {
	ids := klammapi.Brokers{}
	if err := c.Conn.Ask(ctx, "/retired", &ids); err != nil && !isNotKlamm(err) {
		return nil, err
	}
	return ids, nil
}

// hiddenReplicas returns the number of replicas on each broker whose topics this user may not describe. Kafka does
// not tell.
func (c *Client) hiddenReplicas(ctx context.Context) (hidden map[int32]int, _ error) {
	if err := c.Conn.Ask(ctx, "/hidden-replicas", &hidden); err != nil && !isNotKlamm(err) {
		return nil, err
	}
	return hidden, nil
}

// checkSeesAll refuses a plan for some brokers, or for all, if ACLs hide replicas on them.
func (c *Client) checkSeesAll(ctx context.Context, brokers ...int32) error {
	hidden, err := c.hiddenReplicas(ctx)
	for _, id := range slices.Sorted(maps.Keys(hidden)) {
		if len(brokers) == 0 || slices.Contains(brokers, id) {
			return &Error{Kind: Denied,
				Text: fmt.Sprintf("broker %d has %s of topics that you may not describe", id, klammapi.Plural(hidden[id], "replica")),
				Next: "Nothing has changed. This needs an ACL for DESCRIBE on all topics, including the internal ones."}
		}
	}
	return err
}

// Retirement describes what is left to do until a broker can stop for good.
type Retirement struct {
	Broker int32 `json:"broker"`
	Balance
	HasBegun bool `json:"hasBegun"` // the broker gets no new copies
	IsDown   bool `json:"isDown"`
	// IsFinished reports that FinishRetirement has succeeded since the last start of the broker.
	IsFinished bool `json:"isFinished"`
	// Deleted are the topics in the trash with copies on the broker, which do not move. Unrestorable are those among
	// them of which no other broker has anything.
	Deleted      []string `json:"deleted"`
	Unrestorable []string `json:"unrestorable"`
	HasMember    bool     `json:"hasMember"` // of etcd
	// Successor is the broker that has to start an etcd member before this one can stop. It is nil if none is needed.
	Successor *klammapi.Succession `json:"successor"`
}

// RetirementOptions are the choices of the operator.
type RetirementOptions struct {
	FewerRacks bool // partitions may be in fewer racks afterwards
	// FewerReplicas lowers the replication factors that the other brokers are too few for.
	FewerReplicas bool
	Successor     string // for the etcd member, as id or id@host:port; "" for any
}

// PlanRetirement returns the effects of removing a broker, and changes nothing. It returns an error if the other
// brokers cannot take its copies or its etcd member.
func (c *Client) PlanRetirement(ctx context.Context, id int32, o RetirementOptions) (*Retirement, error) {
	brokers, err := c.KnownBrokers(ctx)
	if err != nil {
		return nil, err
	}
	retired, err := c.Retired(ctx)
	if err != nil {
		return nil, err
	}
	members, err := c.EtcdMembers(ctx)
	if err != nil {
		return nil, err
	}
	r := &Retirement{Broker: id, HasBegun: slices.Contains(retired, id), Deleted: []string{}, Unrestorable: []string{}}
	hasMember, _ := klammapi.MemberOf(members, id)
	if r.HasMember = hasMember; !r.HasBegun && !hasMember && !slices.ContainsFunc(brokers, func(b klammapi.Broker) bool { return b.ID == id }) {
		return nil, noBroker(id, brokers)
	}
	isDown := slices.ContainsFunc(brokers, func(b klammapi.Broker) bool { return b.ID == id && b.Away() })
	r.IsDown = isDown || !slices.ContainsFunc(brokers, func(b klammapi.Broker) bool { return b.ID == id })
	r.IsFinished = r.HasBegun && !hasMember &&
		(c.Departures(ctx, brokers)[id] == klammapi.Decommissioned || r.IsDown && !isDown && c.HasLeft(ctx, id))
	staying := staying(brokers, id, retired)
	if len(staying) == 0 {
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("no other broker could take the replicas of broker %d", id)}
	}
	b, err := c.planBalance(ctx, Target{Without: []int32{id}, Least: true, MayShrink: o.FewerReplicas})
	if err != nil && isDown {
		return nil, orReplace(err, id)
	}
	if e, ok := err.(*Error); ok && e.Cause == errTooFewBrokers {
		e.Next = "Add a broker first, or lower the replication factors: " +
			shell.Command("klamm broker decommission", id, shell.Option("--fewer-replicas"))
	}
	if err != nil {
		return nil, err
	}
	r.Balance = *b
	if lose := losingRacks(b.Plan); len(lose) > 0 && !o.FewerRacks {
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("without broker %d, %s would be in fewer racks: %s", id, klammapi.Plural(len(lose), "partition"), klammapi.Some(lose)),
			Next: "Add a broker to its rack first, or accept this with --fewer-racks."}
	}
	if r.Successor, err = c.planSuccession(ctx, id, members, staying, o.Successor); err != nil {
		return nil, err
	}
	deleted, err := c.DeletedTopics(ctx)
	for _, d := range deleted {
		if _, has := d.On[id]; has {
			r.Deleted = append(r.Deleted, d.Topic)
			if len(d.On) == 1 {
				r.Unrestorable = append(r.Unrestorable, d.Topic)
			}
		}
	}
	return r, err
}

// staying returns the brokers that can take over from one that leaves.
func staying(all []klammapi.Broker, leaving int32, retired []int32) []klammapi.Broker {
	return slices.DeleteFunc(slices.Clone(all), func(b klammapi.Broker) bool {
		return b.ID == leaving || b.Away() || slices.Contains(retired, b.ID)
	})
}

// OntoRetired returns the brokers that a plan with From gives new replicas, although they are being decommissioned.
func (c *Client) OntoRetired(ctx context.Context, plan *Plan) (klammapi.Brokers, error) {
	retired, err := c.Retired(ctx)
	return slices.DeleteFunc(retired, func(id int32) bool {
		return !slices.ContainsFunc(plan.Partitions, func(m Move) bool {
			return slices.Contains(m.Replicas, id) && !slices.Contains(m.From, id)
		})
	}), err
}

// losingRacks returns the partitions that a plan leaves in fewer racks. Brokers without a known rack do not count.
func losingRacks(plan *Plan) (names []string) {
	rackOf := map[int32]string{}
	for _, s := range plan.Shares {
		rackOf[s.Broker] = s.Rack
	}
	count := func(ids []int32) int {
		racks := map[string]bool{"": true}
		for _, id := range ids {
			racks[rackOf[id]] = true
		}
		return len(racks)
	}
	for _, m := range plan.Partitions {
		if count(m.Replicas) < count(m.From) {
			names = append(names, fmt.Sprintf("%s-%d", m.Topic, m.Partition))
		}
	}
	return names
}

// StartRetirement keeps new copies away from the broker, and starts the moves as StartBalance does. FinishBalance
// follows them. Topics can be created meanwhile, so the broker is empty when a new PlanRetirement has nothing to move.
func (c *Client) StartRetirement(ctx context.Context, r *Retirement, rate int64) error {
	if !r.HasBegun {
		if err := c.Conn.change(ctx, fmt.Sprintf("/brokers/%d/retire", r.Broker), nil); err != nil {
			return err
		}
		r.HasBegun = true
	}
	return c.StartBalance(ctx, &r.Balance, rate)
}

// FinishRetirement lets the controller confirm that a broker is empty, and removes its etcd member if it has one. Its
// successor must vote by then; see AwaitSuccessor. Afterwards the broker can stop for good.
func (c *Client) FinishRetirement(ctx context.Context, r *Retirement) error {
	if len(r.Plan.Partitions) > 0 || r.Moving > 0 {
		return &Error{Kind: Failed, Text: fmt.Sprintf("broker %d is not empty yet", r.Broker), Next: "Progress: klamm reassign status"}
	}
	req := &wire.OwnRequest{Path: fmt.Sprintf("/brokers/%d/dismiss", r.Broker), Body: []byte("{}"), WaitMs: dismissWaitMs}
	return c.Conn.Send(ctx, -1, req, &struct{}{})
}

// dismissWaitMs covers the time until all brokers know a new etcd member, and the five seconds for which etcd wants it
// to be connected.
const dismissWaitMs = 25_000

// CancelRetirement lets a broker get new copies again. Running moves continue.
func (c *Client) CancelRetirement(ctx context.Context, id int32) error {
	return c.Conn.change(ctx, fmt.Sprintf("/brokers/%d/reinstate", id), nil)
}
