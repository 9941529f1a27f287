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
		return nil, c.noSuchBroker(ctx, id, all)
	}
	r.Leaving = c.Departures(ctx, all)[id]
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

// lastAddressTimeout is short, because the metadata store may be down with the broker.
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

// noSuchBroker is noBroker, and says if the broker has left.
func (c *Client) noSuchBroker(ctx context.Context, id int32, all []klammapi.Broker) error {
	err := noBroker(id, all)
	if c.HasLeft(ctx, id) {
		err.(*Error).Text += ": it was removed from the cluster"
	}
	return err
}

// HasLeft reports whether a broker is known to be down since it was decommissioned or forgotten.
func (c *Client) HasLeft(ctx context.Context, id int32) bool {
	ctx, cancel := context.WithTimeout(ctx, departuresTimeout)
	defer cancel()
	v, _ := c.ClusterVersion(ctx) // Kafka has none
	return slices.Contains(v.Gone(), id)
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

// SetLogLevel changes the level of a logger until the broker stops. The level "" restores that of the start, and one
// of loglevel.Temporary ends by itself. With dry it only checks the change.
func (c *Client) SetLogLevel(ctx context.Context, broker int32, logger, level string, dry bool) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = dry
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeBrokerLogger, strconv.Itoa(int(broker))
	set := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	set.Name, set.Op = logger, kmsg.IncrementalAlterConfigOpDelete
	if level != "" {
		set.Op, set.Value = kmsg.IncrementalAlterConfigOpSet, &level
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
