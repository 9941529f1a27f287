package ops

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
)

// Remedies says what can be done now about a broker that is down, besides starting it. What is not known to work is
// left out.
type Remedies struct {
	// LacksQuorum is set if the metadata store is lost. Nothing else works before it is back.
	LacksQuorum bool
	HasMember   bool // of etcd; false also if that is not known
	// InitHost is its host in the folder of `klamm cluster init`; "" if the cluster is not known to have such a folder.
	InitHost string
	// OnlyInSync is the number of partitions whose ISR has no other broker.
	OnlyInSync int

	CanDecommission, CanForget bool
}

// remediesTimeout limits the plans, because a description must not hang with the controller.
const remediesTimeout = 5 * time.Second

// Remedies makes the plans of the commands that it may offer, so that it knows of their refusals. It changes nothing.
func (c *Client) Remedies(ctx context.Context, b *BrokerReport) Remedies {
	ctx, cancel := context.WithTimeout(ctx, remediesTimeout)
	defer cancel()
	state := finding.State{Standings: c.summaries.Standings(ctx, b.all)}
	r := Remedies{LacksQuorum: state.StoreLost() || state.Voters().Spare() < 0, OnlyInSync: b.onlyInSync,
		HasMember: slices.Contains(state.Voters().Missing, b.ID)}
	if r.LacksQuorum {
		return r
	}
	var asking sync.WaitGroup
	asking.Go(func() { r.InitHost = c.initHost(ctx, b) })
	asking.Go(func() {
		_, err := c.PlanRetirement(ctx, b.ID, RetirementOptions{})
		r.CanDecommission = err == nil && b.onlyInSync == 0 // its moves would wait for a leader
	})
	asking.Go(func() {
		_, err := c.PlanBrokerRemoval(ctx, b.ID, "")
		r.CanForget = err == nil
	})
	asking.Wait()
	return r
}

// initHost recognizes a cluster of `klamm cluster init` by the principal that its brokers share.
func (c *Client) initHost(ctx context.Context, b *BrokerReport) string {
	others := answering(b.all)
	host, _, err := net.SplitHostPort(b.LastAddress)
	if err != nil || len(others) == 0 {
		return ""
	}
	settings, _ := c.ChangedBrokerSettings(ctx, others[0]) // without them, the guide has the steps
	isOfInit := slices.ContainsFunc(settings, func(s Setting) bool {
		return s.Key == "etcd.tls.allowed.names" && slices.Contains(textfile.List(s.Value), "klamm-broker")
	})
	if !isOfInit {
		return ""
	}
	return host
}

// isAwaited reports whether the cluster counts on a broker without replicas: for its version, or for its etcd member.
func (c *Client) isAwaited(ctx context.Context, id int32) bool {
	ctx, cancel := context.WithTimeout(ctx, remediesTimeout)
	defer cancel()
	v, _ := c.ClusterVersion(ctx) // Kafka has neither
	if v.Has(id) {
		return true
	}
	members, _ := c.EtcdMembers(ctx)
	return slices.ContainsFunc(members, func(m klammapi.EtcdMember) bool { return m.Broker == strconv.Itoa(int(id)) })
}

// orReplace gives a next step to a plan that has failed for lack of brokers, if the broker is down.
func orReplace(err error, id int32) error {
	if e, ok := err.(*Error); ok && e.Kind == Failed && e.Next == "" {
		e.Next = "If its machine is lost, replace it. The steps: " + shell.Command("klamm broker describe", id)
	}
	return err
}
