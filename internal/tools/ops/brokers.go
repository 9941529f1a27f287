package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
)

// BrokerReport is the output of `broker show`.
type BrokerReport struct {
	klammapi.Broker
	Behind  int               `json:"notInSync"` // copies on this broker that are not in sync
	LogDirs []klammapi.LogDir `json:"logDirs"`

	all        []klammapi.Broker // of the cluster
	onlyInSync int               // see Remedies
}

// BrokerReport reports on one broker.
func (c *Client) BrokerReport(ctx context.Context, id int32) (*BrokerReport, error) {
	all, err := c.BrokerList(ctx)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(all, func(b klammapi.Broker) bool { return b.ID == id })
	r := &BrokerReport{LogDirs: []klammapi.LogDir{}, all: all}
	switch {
	case at >= 0:
		r.Broker = all[at]
	case c.isAwaited(ctx, id):
		r.Broker = klammapi.Broker{ID: id, Address: klammapi.AwayAddress, Bytes: -1, Free: -1, Total: -1}
	default:
		return nil, noBroker(id, all)
	}
	parts, err := c.Partitions(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, p := range parts {
		if slices.Contains(p.Copies, id) && !slices.Contains(p.InSync, id) {
			r.Behind++
		}
		if len(p.InSync) == 1 && p.InSync[0] == id {
			r.onlyInSync++
		}
	}
	if r.Away() {
		r.LastAddress = c.LastAddress(ctx, id)
		return r, nil
	}
	r.Runs = c.Runs(ctx, id)
	r.LogDirs, err = c.LogDirs(ctx, id)
	return r, err
}

// lastAddressTimeout is short, because the coordination store may be down with the broker.
const lastAddressTimeout = 2 * time.Second

// LastAddress returns the address of a broker at its last start, or "" if that is not known.
func (c *Client) LastAddress(ctx context.Context, id int32) (address string) {
	ctx, cancel := context.WithTimeout(ctx, lastAddressTimeout)
	defer cancel()
	_ = c.Conn.Ask(ctx, fmt.Sprintf("/brokers/%d/address", id), &address) // Kafka does not know it
	return address
}

func noBroker(id int32, all []klammapi.Broker) error {
	ids := make(klammapi.Brokers, len(all))
	for i, b := range all {
		ids[i] = b.ID
	}
	return &Error{Kind: NotFound, Text: fmt.Sprintf("there is no broker %d", id), Next: "There are: " + ids.String() + "."}
}

// brokerFailed is Conn.Failed for a request to one broker. It names a broker that is not running.
func (c *Client) brokerFailed(ctx context.Context, id int32, action string, err error) error {
	return cmp.Or(c.notRunning(ctx, id), c.Conn.Failed(action, err))
}

// notRunning returns an error if the cluster is known to have no running broker with this id.
func (c *Client) notRunning(ctx context.Context, id int32) error {
	live, err := c.Conn.Cluster(ctx)
	if err != nil || slices.Contains(live.Brokers, id) {
		return nil
	}
	return &Error{Kind: NotFound, Text: fmt.Sprintf("broker %d is not running", id), Next: "These are: " + live.Brokers.String() + "."}
}

// Runs returns the release of a broker, such as "klamm 1.0" or "Kafka 3.9", or "" if the broker does not answer. For
// Kafka it is a guess from the requests that the broker supports.
func (c *Client) Runs(ctx context.Context, id int32) string {
	var own klammapi.Release
	if c.Conn.AskBroker(ctx, id, "/broker", &own) == nil {
		return strings.TrimSpace("klamm " + own.Version)
	}
	versions, _ := c.Conn.Admin.ApiVersions(ctx) // a broker that does not answer has no version
	if v, ok := versions[id]; ok && v.Err == nil {
		guess := strings.NewReplacer("between ", "", " and ", " to ", "at least ", "from ", "v", "").Replace(v.VersionGuess())
		return "Kafka " + guess
	}
	return ""
}

// Logger is a part of a broker's log with its level.
type Logger struct {
	Name  string `json:"name" col:"LOGGER,name"`
	Level string `json:"level" col:"LEVEL"`
}

// Loggers returns the loggers of a broker, by name.
func (c *Client) Loggers(ctx context.Context, broker int32) ([]Logger, error) {
	configs, err := c.describeBroker(ctx, broker, kmsg.ConfigResourceTypeBrokerLogger, "loggers")
	if err != nil {
		return nil, err
	}
	out := []Logger{}
	for _, l := range configs {
		out = append(out, Logger{l.Name, deref(l.Value)})
	}
	slices.SortFunc(out, func(a, b Logger) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// ChangedBrokerSettings returns the settings of a broker that are not defaults, by key. They lack the values that they
// replace, which are most of the cost of BrokerSettings.
func (c *Client) ChangedBrokerSettings(ctx context.Context, broker int32) ([]Setting, error) {
	configs, err := c.describeBroker(ctx, broker, kmsg.ConfigResourceTypeBroker, "settings")
	if err != nil {
		return nil, err
	}
	var changed kadm.ResourceConfig
	for _, s := range configs {
		if sourceOf(s.Source) != "default" {
			changed.Configs = append(changed.Configs, kadm.Config{Key: s.Name, Value: s.Value, Sensitive: s.IsSensitive, Source: s.Source})
		}
	}
	return c.settings(kadm.ResourceConfigs{changed}, nil, "", "")
}

// describeBroker asks a broker for its settings or its loggers, without synonyms. noun names them in errors. Without
// keys it returns all.
func (c *Client) describeBroker(ctx context.Context, broker int32, kind kmsg.ConfigResourceType, noun string,
	keys ...string) (configs []kmsg.DescribeConfigsResponseResourceConfig, err error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: strconv.Itoa(int(broker)),
		ConfigNames: keys}}
	resp, err := c.Conn.readFrom(ctx, broker, req)
	if err != nil {
		return nil, c.brokerFailed(ctx, broker, fmt.Sprintf("ask broker %d for its %s", broker, noun), err)
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, Refused("read the "+noun+" of", fmt.Sprintf("broker %d", broker), err, deref(r.ErrorMessage))
		}
		configs = r.Configs
	}
	return configs, nil
}

// SetLogLevel changes the level of a logger until the broker stops. The level "" restores that of the start. With dry
// it only checks the change.
func (c *Client) SetLogLevel(ctx context.Context, broker int32, logger, level string, dry bool) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = dry
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeBrokerLogger, strconv.Itoa(int(broker))
	set := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	set.Name, set.Op = logger, kmsg.IncrementalAlterConfigOpDelete
	if level != "" {
		set.Op, set.Value = kmsg.IncrementalAlterConfigOpSet, kmsg.StringPtr(strings.ToUpper(level))
	}
	res.Configs = append(res.Configs, set)
	req.Resources = append(req.Resources, res)
	resp, err := c.Conn.Kafka.Broker(int(broker)).RetriableRequest(ctx, req)
	if err != nil {
		return c.Conn.Failed("change the log level", err)
	}
	for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return Refused("change the log level of", fmt.Sprintf("broker %d", broker), err, deref(r.ErrorMessage))
		}
	}
	return nil
}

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
}

// TrashLoss is a topic in the trash that will be restored without a broker.
type TrashLoss struct {
	Topic   string  `json:"topic"`
	TopicID string  `json:"topicId"`
	Lost    []int32 `json:"lost"` // partitions that may then lack records
}

// PlanBrokerRemoval returns the effects of removing a broker. It returns an error if the broker is running.
func (c *Client) PlanBrokerRemoval(ctx context.Context, id int32) (*BrokerRemoval, error) {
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
		f.IsMember = slices.ContainsFunc(v.Brokers, func(b klammapi.BrokerVersion) bool { return b.ID == id })
		f.HoldsVersion = slices.ContainsFunc(v.Brokers, func(b klammapi.BrokerVersion) bool { return b.ID == id && b.Supports < v.Newest().Supports })
	}
	if at < 0 {
		if len(f.Leftovers)+len(f.Trash)+len(f.Deletions) == 0 && !f.IsMember {
			return nil, noBroker(id, all)
		}
		return f, nil
	}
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

// Forget starts the moves of a broker's removal, deletes the list of the broker's leftovers, gives up its copies
// in the trash, and ends the deletions that wait for it.
func (c *Client) Forget(ctx context.Context, f *BrokerRemoval) error {
	if len(f.Plan.Partitions) > 0 {
		if _, err := c.StartPlan(ctx, f.Plan); err != nil {
			return err
		}
	}
	if len(f.Leftovers)+len(f.Trash) > 0 || f.IsMember {
		if err := c.Conn.change(ctx, fmt.Sprintf("/brokers/%d/leftovers", f.Broker), nil); err != nil {
			return err
		}
	}
	for _, topic := range f.Deletions {
		if err := c.FinishDeletion(ctx, topic, f.Broker); err != nil {
			return err
		}
	}
	return nil
}
