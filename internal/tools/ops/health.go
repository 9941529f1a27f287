package ops

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
)

// StandingTimeout leaves a broker the second for which it waits for a frozen etcd member.
const StandingTimeout = 3 * time.Second

// Standings asks the brokers that answer for their own place in the cluster, by id. Brokers of Apache Kafka are
// left out. It marks a broker as silent if it does not answer now.
func (c gathered) Standings(ctx context.Context, of []klammapi.Broker) []klammapi.Standing {
	ctx, cancel := context.WithTimeout(ctx, StandingTimeout)
	defer cancel()
	answers := make([]klammapi.Standing, len(of))
	var all sync.WaitGroup
	for i, b := range of {
		all.Go(func() {
			if b.Away() || b.Silent {
				answers[i].Broker = -1
			} else if err := c.Conn.AskBroker(ctx, b.ID, "/standing", &answers[i]); err != nil {
				answers[i].Broker, of[i].Silent = -1, IsTimeout(err) || IsDisconnected(err)
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(answers, func(s klammapi.Standing) bool { return s.Broker < 0 })
}

// examineBrokers returns the part of the state that needs neither the controller nor the store.
func (c *Client) examineBrokers(ctx context.Context) (s finding.State, err error) {
	if s.Brokers, err = c.BrokerList(ctx); err != nil {
		return s, err
	}
	s.Standings = c.summaries.Standings(ctx, s.Brokers)
	s.Partitions, err = c.Counts(ctx)
	return s, err
}

// examineToDecide is examineBrokers for a decision. Without any standing, the state of the store is unknown, and would
// look healthy. So it then asks the controller for its own, and fails unless that answers or runs Apache Kafka.
func (c *Client) examineToDecide(ctx context.Context) (finding.State, error) {
	s, err := c.examineBrokers(ctx)
	if err != nil || len(s.Standings) > 0 {
		return s, err
	}
	s.Standings = make([]klammapi.Standing, 1)
	if err = c.Conn.Ask(ctx, "/standing", &s.Standings[0]); isNotKlamm(err) {
		s.Standings, err = nil, nil
	}
	return s, err
}

// Health is the output of `cluster health`.
type Health struct {
	Healthy  bool              `json:"healthy"`
	Brokers  klammapi.Brokers  `json:"brokers"` // that answer
	Findings []finding.Finding `json:"findings"`
}

// unhealthy has the findings that stop a rolling restart: a part of the cluster is missing or takes no writes, or a
// restarted broker could not rejoin. All others are left to the doctor. The restart may be their cure, as for a backup
// that only some brokers have.
var unhealthy = []string{
	"store-without-majority", "store-unreachable", "store-at-risk", "store-member-down", "store-full",
	"no-controller", "broker-down", "broker-silent", "broker-not-ready", "broker-cut-off",
	"no-leader", "replicas-behind", "one-copy-left",
	"log-dir-failed", "disk-full", "disk-hangs",
	"certificate-expired", "broker-password-stale",
}

// Health reports whether every broker and every etcd member is there, and every copy is in sync.
func (c *Client) Health(ctx context.Context) (*Health, error) {
	s, err := c.examineToDecide(ctx)
	if err != nil {
		return nil, err
	}
	if !s.StoreLost() && (len(s.Voters().Missing) > 0 || slices.ContainsFunc(s.Brokers, klammapi.Broker.Away)) {
		soon, cancel := context.WithTimeout(ctx, departuresTimeout)
		defer cancel()
		_ = c.Conn.Ask(soon, "/version", &s.Version) // only the advice depends on the forgotten brokers
	}
	h := &Health{Brokers: answering(s.Brokers), Findings: []finding.Finding{}}
	for _, f := range s.Findings() {
		if slices.Contains(unhealthy, f.Code) {
			h.Findings = append(h.Findings, f)
		}
	}
	h.Healthy = len(h.Findings) == 0
	return h, nil
}

func answering(brokers []klammapi.Broker) klammapi.Brokers {
	ids := klammapi.Brokers{}
	for _, b := range brokers {
		if !b.Away() && !b.Silent {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// StopCheck is the output of `broker can-stop`.
type StopCheck struct {
	Broker    int32      `json:"broker"`
	CanStop   bool       `json:"canStop"`
	Obstacles []Obstacle `json:"obstacles"`
}

// Obstacle is a reason why a broker cannot stop without harm.
type Obstacle struct {
	Reason string `json:"reason"`
	// Unavoidable is set if it also exists when all brokers run and are in sync, so that waiting does not help.
	Unavoidable bool `json:"unavoidable"`
}

// CanStop reports whether a broker can stop now without taking a partition below min.insync.replicas, or the etcd of
// the brokers below its majority. With accept, unavoidable obstacles are listed, but do not count.
func (c *Client) CanStop(ctx context.Context, id int32, accept bool) (*StopCheck, error) {
	s, err := c.examineToDecide(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.ID == id }) && !slices.Contains(s.Voters().Missing, id) {
		return nil, noBroker(id, s.Brokers)
	}
	parts, err := c.Partitions(ctx, "")
	if err != nil {
		return nil, err
	}
	check := &StopCheck{Broker: id, Obstacles: storeObstacles(s, id)}
	if reason := s.Lockout(); reason != "" {
		check.Obstacles = append(check.Obstacles, Obstacle{Reason: "It might not rejoin the others: " + reason + "."})
	}
	if !s.StoreLost() {
		parts = slices.DeleteFunc(parts, func(p PartitionState) bool { return p.Leader < 0 || !slices.Contains(p.InSync, id) })
		minimums, err := c.minInSync(ctx, parts)
		if err != nil {
			return nil, err
		}
		check.Obstacles = append(check.Obstacles, partitionObstacles(parts, minimums, answering(s.Brokers), id)...)
	}
	check.CanStop = !slices.ContainsFunc(check.Obstacles, func(o Obstacle) bool { return !accept || !o.Unavoidable })
	return check, nil
}

// minInSync returns min.insync.replicas of the topics of some partitions.
func (c *Client) minInSync(ctx context.Context, parts []PartitionState) (map[string]int, error) {
	const key = "min.insync.replicas"
	out := map[string]int{}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, p := range parts {
		if _, asked := out[p.Topic]; !asked {
			out[p.Topic] = 0
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.Topic, ConfigNames: []string{key}})
		}
	}
	if len(out) == 0 {
		return out, nil
	}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return nil, c.Conn.Failed("read "+key, err)
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, Refused("read the settings of", "topic "+r.ResourceName, err, deref(r.ErrorMessage))
		}
		for _, setting := range r.Configs {
			if setting.Name == key {
				out[r.ResourceName], _ = strconv.Atoi(deref(setting.Value)) // 0 is refused below
			}
		}
	}
	for topic, n := range out {
		if n < 1 {
			return nil, &Error{Text: fmt.Sprintf("the brokers do not report %s of topic %s", key, topic)}
		}
	}
	return out, nil
}

// storeObstacles returns the obstacles in the metadata store. Without it or a controller, the metadata is old, and
// no other broker would take over.
func storeObstacles(s finding.State, id int32) []Obstacle {
	out := []Obstacle{}
	for _, f := range s.Findings() {
		if slices.Contains([]string{"store-without-majority", "store-unreachable", "no-controller", "broker-cut-off"}, f.Code) && f.Subject != fmt.Sprint("broker ", id) {
			out = append(out, Obstacle{Reason: f.What})
		}
	}
	if v := s.Voters(); v.Spare() == 0 && slices.Contains(v.Reached, id) {
		out = append(out, Obstacle{Reason: fmt.Sprintf("etcd would lose its quorum: %d of %s would remain.",
			len(v.Reached)-1, klammapi.Plural(v.All(), "member")), Unavoidable: len(v.Missing) == 0})
	}
	return out
}

// partitionObstacles returns the obstacles in partitions in which a broker is in sync. Copies on brokers that do not
// answer do not count.
func partitionObstacles(parts []PartitionState, minInSync map[string]int, answering klammapi.Brokers, id int32) (out []Obstacle) {
	var behind, tooFew []string
	for _, p := range parts {
		left := 0
		for _, other := range p.InSync {
			if other != id && slices.Contains(answering, other) {
				left++
			}
		}
		// Where the minimum cannot be kept, all other copies should at least be in sync.
		if needs := minInSync[p.Topic]; left < min(needs, len(p.Copies)-1) {
			behind = append(behind, p.Name)
		} else if left < needs {
			tooFew = append(tooFew, p.Name)
		}
	}
	if behind != nil {
		out = append(out, Obstacle{Reason: fmt.Sprintf("%s would fall below min.insync.replicas, because other replicas are not in sync: %s.",
			klammapi.Plural(len(behind), "partition"), klammapi.Some(behind))})
	}
	if tooFew != nil {
		out = append(out, Obstacle{Unavoidable: true, Reason: fmt.Sprintf("%s would fall below min.insync.replicas, "+
			"because the replication factor is too low: %s.",
			klammapi.Plural(len(tooFew), "partition"), klammapi.Some(tooFew))})
	}
	return out
}
