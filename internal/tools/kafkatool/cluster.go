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

var clusterTool = tool{name: "kafka-cluster.sh", does: "print the id of the cluster", commands: []string{"cluster-id", "unregister"}, run: runCluster, options: []option{
	bootstrapOption.withShort("b"), controllerOption.withShort("C"), {name: "config", client: true, short: "c", arg: "file", help: "Properties of the client."},
	{name: "id", short: "i", arg: "broker", bits: 32, help: "With unregister: the broker. Only clusters with KRaft have that request."},
}}

func runCluster(c *call) error {
	if c.command() == "unregister" {
		return unregisterBroker(c)
	}
	m, err := c.adm.BrokerMetadata(c)
	if err == nil {
		c.printf("Cluster ID: %s\n", m.Cluster)
	}
	return err
}

func unregisterBroker(c *call) error {
	if err := c.require("id"); err != nil {
		return err
	}
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = int32(c.number("id", 0))
	resp, err := req.RequestWith(c, c.client())
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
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

var featuresTool = tool{name: "kafka-features.sh", does: "describe the finalized features of a cluster", run: describeFeatures,
	commands: []string{"describe", "upgrade", "downgrade", "disable"}, options: []option{
		bootstrapOption, configOption, controllerOption,
		{name: "dry-run", instead: featuresRise}, {name: "feature", arg: "name=level", instead: featuresRise},
		{name: "metadata", arg: "version", instead: featuresRise}, {name: "unsafe", instead: featuresRise},
	}}

const featuresRise = "klamm's controller sets the levels of features by itself. For a cluster with KRaft, use Kafka's own tool."

func describeFeatures(c *call) error {
	if c.command() != "describe" {
		return says("klamm does not support %s. %s", c.command(), featuresRise)
	}
	versions, err := c.adm.ApiVersions(c)
	if err != nil && len(versions) == 0 {
		return err
	}
	for _, v := range versions.Sorted() {
		if err = v.Err; err != nil {
			continue
		}
		raw := v.Raw()
		epoch := "-"
		if raw.FinalizedFeaturesEpoch >= 0 {
			epoch = fmt.Sprint(raw.FinalizedFeaturesEpoch)
		}
		slices.SortFunc(raw.SupportedFeatures, func(a, b kmsg.ApiVersionsResponseSupportedFeature) int { return cmp.Compare(a.Name, b.Name) })
		for _, f := range raw.SupportedFeatures {
			level := int16(0)
			for _, fin := range raw.FinalizedFeatures {
				if fin.Name == f.Name {
					level = fin.MaxVersionLevel
				}
			}
			c.printf("Feature: %s\tSupportedMinVersion: %d\tSupportedMaxVersion: %d\tFinalizedVersionLevel: %d\tEpoch: %s\n", f.Name, f.MinVersion, f.MaxVersion, level, epoch)
		}
		break // all brokers of a cluster say the same
	}
	return err
}

// Requests that only KRaft clusters answer. The tools say so as Kafka's do against ZooKeeper mode.
var (
	quorumTool = tool{name: "kafka-metadata-quorum.sh", does: "belongs to KRaft; says so", run: func(c *call) error {
		text := kafkaErrors + "UnsupportedVersionException: The node does not support DESCRIBE_QUORUM"
		c.errorf("%s\njava.util.concurrent.ExecutionException: %s\n", text, text)
		return exit(1)
	}, options: []option{bootstrapOption, configOption, controllerOption,
		{name: "status", help: noEffect}, {name: "replication", help: noEffect}, {name: "human-readable", help: noEffect},
		{name: "controller-id", short: "i", arg: "id", instead: noQuorum}, {name: "controller-directory-id", short: "d", arg: "id", instead: noQuorum},
		{name: "dry-run", instead: noQuorum},
	}, notes: func() string { return noQuorum }}
	clientMetricsTool = tool{name: "kafka-client-metrics.sh", does: "list subscriptions to client metrics, of which klamm has none", run: func(c *call) error {
		switch names, err := c.configResources(kmsg.ConfigResourceTypeClientMetrics); {
		case tooOld(err):
		case err != nil:
			return err
		case c.has("list"):
			c.printf("%s\n", strings.Join(names, "\n"))
			return nil
		case len(names) == 0:
			return nil
		default:
			return says("klamm cannot describe subscriptions to client metrics. %s", onlyKRaft)
		}
		text := "The node does not support " + byRelease("LIST_CLIENT_METRICS_RESOURCES", "LIST_CONFIG_RESOURCES")
		c.printf("Error while executing client metrics command : %s\n", text)
		c.logged("ERROR", "org.apache.kafka.tools.ClientMetricsCommand", "%sUnsupportedVersionException: %s\n", kafkaErrors, text)
		return exit(1)
	}, options: []option{bootstrapOption, configOption, {name: "list", help: "List the subscriptions."}, {name: "describe", help: noEffect},
		{name: "alter", instead: onlyKRaft}, {name: "delete", instead: onlyKRaft}, {name: "name", arg: "name", instead: onlyKRaft},
		{name: "generate-name", instead: onlyKRaft}, {name: "interval", arg: "ms", instead: onlyKRaft},
		{name: "match", arg: "selectors", instead: onlyKRaft}, {name: "metrics", arg: "prefixes", instead: onlyKRaft},
	}, notes: func() string { return onlyKRaft }}
)

const noQuorum = "klamm has no KRaft quorum. 'klamm cluster members' shows and changes the members of its etcd."
