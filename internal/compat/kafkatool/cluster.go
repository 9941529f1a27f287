package kafkatool

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var apiVersionsTool = tool{name: "kafka-broker-api-versions.sh", does: "print the requests that brokers understand", probes: true, run: apiVersions, options: []option{bootstrapOption, configOption}}

func apiVersions(c *call) error {
	brokers, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	versions, err := c.adm.ApiVersions(c)
	if err != nil && len(versions) == 0 {
		return err
	}
	for _, b := range brokers {
		v, ok := versions[b.NodeID]
		rack := "null"
		if b.Rack != nil {
			rack = *b.Rack
		}
		c.printf("%s:%d (id: %d rack: %s%s) -> ", b.Host, b.Port, b.NodeID, rack, byRelease("", " isFenced: false"))
		if !ok || v.Err != nil {
			c.printf("ERROR: %s\n", exception(cmp.Or(v.Err, errNoAnswer), ""))
			continue
		}
		var lines []string
		for _, x := range apisOfRelease() {
			line := fmt.Sprintf("\t%s(%d): UNSUPPORTED", x.name, x.key)
			if low, high, ok := v.KeyVersions(x.key); ok {
				usable := fmt.Sprint("usable: ", min(high, x.max))
				if low > x.max {
					usable = "unusable: node too new"
				}
				line = fmt.Sprintf("\t%s(%d): %s [%s]", x.name, x.key, versionSpan(low, high), usable)
			} else if likeKafka4() && slices.Contains(notOfKafka4Brokers, x.key) {
				continue
			}
			lines = append(lines, line)
		}
		known := apisOfRelease()
		v.EachKeySorted(func(key, low, high int16) {
			if key > known[len(known)-1].key { // of a later release
				lines = append(lines, fmt.Sprintf("\tUNKNOWN(%d): %s", key, versionSpan(low, high)))
			}
		})
		c.printf("(\n%s\n)\n", strings.Join(lines, ",\n"))
	}
	return nil
}

func versionSpan(low, high int16) string {
	if high > low {
		return fmt.Sprint(low, " to ", high)
	}
	return strconv.Itoa(int(low))
}

var clusterTool = tool{name: "kafka-cluster.sh", does: "print the id and the brokers of the cluster", run: runCluster,
	commands: []string{"cluster-id", "unregister", "list-endpoints", "api-versions"},
	refused:  map[string]string{"unregister-controller": noControllers},
	options: []option{
		bootstrapOption.withShort("b"), controllerOption.withShort("C"),
		{name: "config", newName: "command-config", client: true, short: "c", arg: "file", help: "Properties of the client."},
		{name: "id", short: "i", arg: "broker", bits: 32, help: "With unregister: a stopped broker that will not return."},
		{name: "include-fenced-brokers", help: "With list-endpoints: also the stopped brokers."},
	}}

func runCluster(c *call) error {
	switch c.command() {
	case "unregister":
		return unregisterBroker(c)
	case "list-endpoints":
		return listEndpoints(c)
	case "api-versions":
		return apiVersions(c)
	}
	m, err := c.adm.BrokerMetadata(c)
	if err == nil {
		c.printf("Cluster ID: %s\n", m.Cluster)
	}
	return err
}

// responseError returns the error of a response with its message, or nil.
func responseError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return says("%s", exception(kerr.ErrorForCode(code), deref(message)))
}

func listEndpoints(c *call) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = c.has("include-fenced-brokers")
	resp, err := req.RequestWith(c, c.client())
	switch {
	case err != nil:
		return err
	case resp.ErrorCode != 0:
		return responseError(resp.ErrorCode, resp.ErrorMessage)
	case req.IncludeFencedBrokers && resp.Version < 2:
		return says("The broker does not support --include-fenced-brokers. 'klamm broker list' shows stopped brokers.")
	}
	slices.SortFunc(resp.Brokers, func(a, b kmsg.DescribeClusterResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	hosts, racks := 0, 0
	for _, b := range resp.Brokers {
		hosts, racks = max(hosts, len(b.Host)), max(racks, len(deref(b.Rack)))
	}
	format := fmt.Sprintf("%%-10v %%-%dv %%-10v %%-%dv %%-10v %%-15v\n", hosts, cmp.Or(racks, 10))
	c.printf(format, "ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	for _, b := range resp.Brokers {
		state := "unfenced"
		if b.IsFenced {
			state = "fenced"
		}
		c.printf(format, b.NodeID, b.Host, b.Port, *cmp.Or(b.Rack, new("null")), state, "broker")
	}
	return nil
}

func unregisterBroker(c *call) error {
	if err := c.require("id"); err != nil {
		return err
	}
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = int32(c.number("id", 0))
	resp, err := req.RequestWith(c, c.client())
	if err == nil {
		err = responseError(resp.ErrorCode, resp.ErrorMessage)
	}
	switch {
	case tooOld(err):
		c.printf("The target cluster does not support the broker unregistration API.\n")
	case err != nil:
		return err
	default:
		c.printf("Broker %d is no longer registered.\n", req.BrokerID)
	}
	return nil
}

// onlyKRaft is the next step for requests that only clusters with KRaft answer.
const onlyKRaft = "Only clusters with KRaft have this. For them, use Kafka's own tool."
