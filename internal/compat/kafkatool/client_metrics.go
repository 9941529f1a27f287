package kafkatool

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// subscriptionKind is the entity type of subscriptions to client metrics.
const subscriptionKind = "client-metrics"

var clientMetricsTool = tool{name: "kafka-client-metrics.sh", does: "list, describe and change subscriptions to client metrics",
	check: checkClientMetricsOptions, run: runClientMetrics, report: reportClientMetricsError, options: []option{
		{name: "alter", help: "Create or change a subscription."},
		bootstrapOption, configOption,
		{name: "delete", help: "Delete a subscription."},
		{name: "describe", help: "Show the settings of one subscription, or of all."},
		{name: "generate-name", help: "With --alter: give the subscription a random name."},
		{name: "interval", arg: "ms", help: "The time between two pushes of a client. An empty value is the default."},
		{name: "list", help: "List the subscriptions."},
		{name: "match", many: true, arg: "k1=v1,k2=v2", help: "Patterns for client_id, client_instance_id, client_software_name, " +
			"client_software_version, client_source_address and client_source_port."},
		{name: "metrics", many: true, arg: "m1,m2", help: "Prefixes of the names of metrics, or * for all."},
		{name: "name", arg: "name", help: "The subscription."},
	}, notes: func() string {
		return "klamm keeps a fixed set of metrics, and drops all others. klamm client metrics on subscribes to that set."
	}}

func checkClientMetricsOptions(a *arguments) error {
	const oneAction = "Command must include exactly one action: --alter, --delete, --describe or --list."
	ofAlter := []string{"generate-name", "interval", "match", "metrics"}
	err := cmp.Or(a.exactlyOne(oneAction, "alter", "delete", "describe", "list"), a.excludes("delete", ofAlter...),
		a.excludes("describe", ofAlter...), a.excludes("list", append(ofAlter, "name")...))
	_, errInterval := strconv.ParseInt(cmp.Or(a.value("interval"), "0"), 10, 32)
	switch {
	case err != nil:
		return err
	case a.has("alter") && a.count("name", "generate-name") != 1:
		return says("One of --name or --generate-name must be specified with --alter.")
	case errInterval != nil:
		return says("Invalid interval value. Enter an integer, or leave empty to reset.")
	case a.has("delete") && !a.has("name"):
		return says("A client metrics resource name must be specified with --delete.")
	}
	return nil
}

func runClientMetrics(c *call) error {
	switch {
	case c.has("alter"):
		return alterSubscription(c)
	case c.has("delete"):
		return deleteSubscription(c, c.value("name"))
	case c.has("describe"):
		return describeSubscriptions(c)
	}
	names, err := c.configResources(kmsg.ConfigResourceTypeClientMetrics)
	if err == nil {
		c.printf("%s\n", strings.Join(names, "\n"))
	}
	return err
}

func reportClientMetricsError(c *call, err error) {
	text := exception(err, "")
	if refused, ok := errors.AsType[*refusal](err); ok {
		text = refused.text
	} else if tooOld(err) {
		text = kafkaErrors + "UnsupportedVersionException: The node does not support " +
			byRelease("LIST_CLIENT_METRICS_RESOURCES", "LIST_CONFIG_RESOURCES")
	} else if _, ok := errors.AsType[*kerr.Error](err); !ok {
		c.errorf("%s\n", errorText(err))
		return
	}
	_, message, _ := strings.Cut(text, ": ")
	c.printf("Error while executing client metrics command : %s\n", message)
	c.logged("ERROR", "org.apache.kafka.tools.ClientMetricsCommand", "%s\n", text)
}

func alterSubscription(c *call) error {
	name := c.value("name")
	if c.has("generate-name") {
		name = cluster.NewTopicID().String()
	}
	add := map[string]string{}
	var del []string
	for option, key := range map[string]string{"interval": "interval.ms", "match": "match", "metrics": "metrics"} {
		if value := strings.Join(c.all(option), ","); value != "" {
			add[key] = value
		} else if c.has(option) {
			del = append(del, key)
		}
	}
	if err := alterResource(c, entity{kind: subscriptionKind, name: &name}, add, del); err != nil {
		return err
	}
	c.printf("Altered client metrics config for %s.\n", name)
	return nil
}

func deleteSubscription(c *call, name string) error {
	settings, err := describeResource(c, subscriptionKind, name, true)
	if err != nil {
		return err
	}
	var del []string
	for _, s := range settings {
		del = append(del, s.Name)
	}
	if err := alterResource(c, entity{kind: subscriptionKind, name: &name}, nil, del); err != nil {
		return err
	}
	c.printf("Deleted client metrics config for %s.\n", name)
	return nil
}

func describeSubscriptions(c *call) error {
	var only *string
	if c.has("name") {
		only = new(c.value("name"))
	}
	names, err := subscriptionsToDescribe(c, only, "The client metric resource %s doesn't exist and doesn't have dynamic config.\n")
	if err != nil {
		return err
	}
	for _, name := range names {
		settings, err := describeResource(c, subscriptionKind, name, true)
		if err != nil {
			return err
		}
		c.printf("Client metrics configs for %s are:\n", name)
		for _, s := range settings {
			c.printf("  %s=%s\n", s.Name, deref(s.Value))
		}
	}
	return nil
}

// describeSubscriptionConfigs is kafka-configs.sh --describe for one subscription, or for all.
func describeSubscriptionConfigs(c *call, only *string) error {
	if only != nil && c.has("all") {
		return printResource(c, subscriptionKind, *only)
	}
	names, err := subscriptionsToDescribe(c, only, "The client-metric '%s' doesn't exist and doesn't have dynamic config.\n")
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := printResource(c, subscriptionKind, name); err != nil {
			return err
		}
	}
	return nil
}

// subscriptionsToDescribe returns all subscriptions, or only one. If that does not exist, it prints the format missing.
func subscriptionsToDescribe(c *call, only *string, missing string) ([]string, error) {
	names, err := c.configResources(kmsg.ConfigResourceTypeClientMetrics)
	switch {
	case only == nil, err != nil && !tooOld(err):
		return names, err
	case err == nil && !slices.Contains(names, *only):
		c.printf(missing, *only)
		return nil, nil
	}
	return []string{*only}, nil
}
