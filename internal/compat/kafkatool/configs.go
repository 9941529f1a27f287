package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
	"klamm/internal/tools/clientprops"
)

var configsTool = tool{name: "kafka-configs.sh", does: "describe and change settings of topics, groups, brokers, users, clients and addresses", check: checkConfigOptions, report: reportConfigsError, run: runConfigs, options: []option{
	{name: "add-config", many: true, arg: "k1=v1,k2=[v1,v2]", help: "Settings to add or change. Square brackets hold values with commas."},
	{name: "add-config-file", arg: "file", help: "The same from a file of properties."},
	{name: "all", help: "With --describe: all settings, also defaults."},
	{name: "alter", help: "Change settings."},
	bootstrapOption, controllerOption,
	{name: "client-metrics", arg: "name", help: "The subscription to client metrics."},
	{name: "broker", arg: "id", help: "The broker's id."},
	{name: "broker-defaults", help: "The defaults of all brokers."},
	{name: "broker-logger", arg: "id", help: "The broker whose log levels are meant."},
	{name: "client", arg: "client id", help: "The client id."},
	{name: "client-defaults", help: "The defaults of all client ids."},
	configOption,
	{name: "delete-config", many: true, arg: "k1,k2", help: "Settings to remove."},
	{name: "describe", help: "List settings."},
	{name: "entity-default", help: "Stands in place of an --entity-name, for the defaults."},
	{name: "entity-name", many: true, arg: "name", help: "The name. The first belongs to the first --entity-type, and the second to the second."},
	{name: "entity-type", many: true, arg: "type", help: "topics, groups, clients, users, brokers, broker-loggers, ips or client-metrics."},
	{name: "force", help: "Ask nothing."},
	{name: "group", arg: "id", help: "The group (Kafka 4)."},
	{name: "ip", arg: "address", help: "The address."},
	{name: "ip-defaults", help: "The defaults of all addresses."},
	{name: "topic", arg: "name", help: "The topic."},
	{name: "user", arg: "name", help: "The user's principal name."},
	{name: "user-defaults", help: "The defaults of all users."},
	{name: "zookeeper", arg: "host:port", instead: withoutZooKeeper},
	{name: "zk-tls-config-file", arg: "file", instead: withoutZooKeeper},
}}

const withoutZooKeeper = useBroker + " For the first SCRAM user, authenticate with the name and password that the brokers use among " +
	"themselves: their JAAS entry is valid until that user is stored."

// entity is the owner of settings. A nil name stands for the default, or with describe for all.
type entity struct {
	kind      string // topics, brokers, ...
	name      *string
	isDefault bool
}

var entityKinds = []string{"topics", "clients", "users", "brokers", "ips", "broker-loggers", "client-metrics"}

// entities pairs --entity-type with --entity-name or --entity-default by their positions, and reads the short forms.
// An empty name stands for the default.
func (a *arguments) entities() (out []entity, _ error) {
	named := func(kind, name string) entity {
		if name == "" {
			return entity{kind: kind, isDefault: true}
		}
		return entity{kind: kind, name: &name}
	}
	for _, kind := range a.all("entity-type") {
		out = append(out, entity{kind: kind})
	}
	names := slices.DeleteFunc(slices.Clone(a.order), func(o givenOption) bool { return o.name != "entity-name" && o.name != "entity-default" })
	for i, o := range names[:min(len(names), len(out))] {
		out[i] = named(out[i].kind, o.value)
	}
	for _, option := range []string{"topic", "group", "client", "user", "broker", "broker-logger", "ip", "client-defaults", "user-defaults", "broker-defaults", "ip-defaults"} {
		if a.has(option) {
			out = append(out, named(strings.TrimSuffix(option, "-defaults")+"s", a.value(option)))
		}
	}
	if a.has(subscriptionKind) {
		out = append(out, named(subscriptionKind, a.value(subscriptionKind)))
	}
	switch {
	case len(out) == 0:
		return nil, says("At least one entity type must be specified")
	case len(names) > len(a.all("entity-type")):
		return nil, says("More entity names specified than entity types")
	}
	return out, nil
}

func checkConfigOptions(a *arguments) error {
	entities, errEntities := a.entities()
	err := cmp.Or(a.exactlyOne("Command must include exactly one action: --describe, --alter", "describe", "alter"),
		a.excludes("describe", "add-config", "add-config-file", "delete-config"), errEntities)
	if err != nil {
		return err
	}
	var kinds []string
	for _, e := range entities {
		if err := e.check(a.has("alter")); err != nil {
			return err
		}
		kinds = append(kinds, e.kind)
	}
	if twice := duplicates(kinds); len(twice) > 0 {
		return says("Duplicate entity type(s) specified: %s", strings.Join(twice, ","))
	}
	if slices.Sort(kinds); len(kinds) > 1 && !slices.Equal(kinds, []string{"clients", "users"}) {
		return says("Only 'users' and 'clients' entity types may be specified together")
	}
	return nil
}

func (e entity) check(alters bool) error {
	_, errID := strconv.ParseInt(deref(e.name), 10, 32)
	hasDefault := e.kind != "topics" && e.kind != "groups" && e.kind != "broker-loggers" && e.kind != subscriptionKind
	switch {
	case !slices.Contains(entityKinds, e.kind) && e.kind != "groups":
		return says("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument",
			e.kind, strings.Join(entityKinds, ", ")+byRelease("", ", groups"))
	case e.name != nil && strings.HasPrefix(e.kind, "broker") && errID != nil:
		return says("The entity name for %s must be a valid integer broker id, but it is: %s", e.kind, *e.name)
	case e.name != nil:
	case alters && !hasDefault:
		return says("an entity name must be specified with --alter of %s", e.kind)
	case alters && !e.isDefault: // the request would change the defaults
		return says("an entity-name or default entity must be specified with --alter of users, clients, brokers or ips")
	case e.kind == "broker-loggers":
		return says("an entity name must be specified with --describe of %s", e.kind)
	}
	return nil
}

func runConfigs(c *call) error {
	entities, err := c.entities()
	if err != nil {
		return err
	}
	if c.has("alter") {
		err = alterConfigs(c, entities)
	} else {
		err = describeConfigs(c, entities)
	}
	if id := deref(entities[0].name); id != "" && strings.HasPrefix(entities[0].kind, "broker") && unknownBroker(err) {
		return says("Broker %s is not running. kafka-broker-api-versions.sh lists the running brokers.", id)
	}
	return err
}

func reportConfigsError(c *call, err error) {
	if _, ok := errors.AsType[*refusal](err); !ok {
		c.errorf("%s\n", errorText(err))
		return
	}
	// Kafka's tool repeats the passwords too, and CI systems keep this output.
	args := secretValue().ReplaceAllString(strings.Join(c.raw, "\x00"), "${1}[hidden]")
	c.errorf("Error while executing config command with args '%s'\njava.util.concurrent.ExecutionException: %s\n", strings.ReplaceAll(args, "\x00", " "), err)
}

var secretValue = lazy.Regexp(`((?:password|secret|jaas\.config|keystore\.key)\s*=)[^\x00]*`)

// refusal is a broker's refusal in Java's words.
type refusal struct{ text string }

func (r *refusal) Error() string { return r.text }

// changes reads --add-config, --add-config-file and --delete-config.
func (c *call) changes() (add map[string]string, del []string, err error) {
	add = map[string]string{}
	for _, text := range c.all("add-config") {
		for _, part := range splitConfigs(text) {
			key, value, ok := strings.Cut(part, "=")
			if !ok {
				return nil, nil, says("requirement failed: Invalid entity config: all configs to be added must be in the format \"key=val\".")
			}
			value = strings.TrimSpace(value)
			if strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
				value = strings.TrimSpace(value[1 : len(value)-1])
			}
			add[strings.TrimSpace(key)] = value
		}
	}
	if file := c.value("add-config-file"); file != "" {
		props, err := clientprops.Read(file)
		if err != nil {
			return nil, nil, err
		}
		if len(props) == 0 && !c.has("delete-config") {
			return nil, nil, textfile.Errorf(file, 0, "it has no settings; write one key=value on each line")
		}
		maps.Copy(add, props)
	}
	for key := range add {
		if !configKey().MatchString(key) {
			return nil, nil, says("Invalid character found for config key: %s", key)
		}
	}
	if version, ok := add["message.format.version"]; ok && !likeKafka4() {
		c.printf("WARNING: The configuration message.format.version=%s is specified. This configuration will be ignored if the version is newer than the inter.broker.protocol.version specified in the broker or if the inter.broker.protocol.version is 3.0 or newer. This configuration is deprecated and it will be removed in Apache Kafka 4.0.\n", version)
	}
	for _, text := range c.all("delete-config") {
		for _, key := range strings.Split(text, ",") {
			if key = strings.TrimSpace(key); key != "" {
				del = append(del, key)
			}
		}
	}
	if len(add)+len(del) == 0 {
		return nil, nil, says("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter")
	}
	return add, distinct(del), nil
}

var (
	configKey = lazy.Regexp(`^[a-zA-Z0-9._-]*$`)
	// The square brackets around a value end before a comma, so that a password or an address can have others.
	firstConfig = lazy.Regexp(`(?s)^([^,=]*=\s*\[.*?\]\s*|[^,]*)(?:,|$)`)
)

// splitConfigs splits at commas outside of square brackets.
func splitConfigs(text string) (parts []string) {
	for strings.TrimRight(text, ", ") != "" || parts == nil {
		m := firstConfig().FindStringSubmatch(text)
		parts, text = append(parts, m[1]), text[len(m[0]):]
	}
	return parts
}

func alterConfigs(c *call, entities []entity) error {
	add, del, err := c.changes()
	if err != nil {
		return err
	}
	first := entities[0]
	switch first.kind {
	case "topics", "groups", "brokers", "broker-loggers", subscriptionKind:
		err = alterResource(c, first, add, del)
	default:
		err = alterClients(c, entities, add, del)
	}
	if err != nil {
		return err
	}
	kind := strings.TrimSuffix(first.kind, "s")
	if deref(first.name) == "" {
		c.printf("Completed updating default config for %s in the cluster.\n", first.kind)
	} else {
		c.printf("Completed updating config for %s %s.\n", kind, *first.name)
	}
	return nil
}

var resourceTypes = map[string]kmsg.ConfigResourceType{"topics": kmsg.ConfigResourceTypeTopic, "groups": kmsg.ConfigResourceTypeGroupConfig,
	"brokers": kmsg.ConfigResourceTypeBroker, "broker-loggers": kmsg.ConfigResourceTypeBrokerLogger,
	subscriptionKind: kmsg.ConfigResourceTypeClientMetrics}

func alterResource(c *call, e entity, add map[string]string, del []string) error {
	name, existing, text := deref(e.name), del, "Invalid config(s): %s"
	if e.kind == "broker-loggers" {
		existing, text = slices.Concat(del, slices.Sorted(maps.Keys(add))), "Invalid broker logger(s): %s"
	}
	if len(existing) > 0 && e.kind != "groups" && e.kind != subscriptionKind { // Kafka 4 removes a setting that is not set without complaint
		present, err := describeResource(c, e.kind, name, e.kind == "broker-loggers")
		if err != nil {
			return err
		}
		unknown := slices.DeleteFunc(slices.Clone(existing), func(key string) bool {
			return slices.ContainsFunc(present, func(x kmsg.DescribeConfigsResponseResourceConfig) bool { return x.Name == key })
		})
		if len(unknown) > 0 {
			return says(text, strings.Join(unknown, ","))
		}
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = resourceTypes[e.kind], name
	for key, value := range add {
		x := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		x.Name, x.Op, x.Value = key, kmsg.IncrementalAlterConfigOpSet, &value
		res.Configs = append(res.Configs, x)
	}
	for _, key := range del {
		x := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		x.Name, x.Op = key, kmsg.IncrementalAlterConfigOpDelete
		res.Configs = append(res.Configs, x)
	}
	req.Resources = append(req.Resources, res)
	for _, shard := range c.client().RequestSharded(c, req) {
		if shard.Err != nil {
			return shard.Err
		}
		for _, r := range shard.Resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				return &refusal{exception(err, deref(r.ErrorMessage))}
			}
		}
	}
	return nil
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func describeConfigs(c *call, entities []entity) error {
	switch entities[0].kind {
	case "topics", "brokers", "broker-loggers":
		return describeResources(c, entities[0])
	case "groups":
		return describeGroupConfigs(c, entities[0].name)
	case subscriptionKind:
		return describeSubscriptionConfigs(c, entities[0].name)
	}
	if err := describeQuotas(c, entities); err != nil {
		return err
	}
	if len(entities) == 1 && entities[0].kind == "users" && !entities[0].isDefault {
		return describeScram(c, entities[0].name)
	}
	return nil
}

func describeResources(c *call, e entity) error {
	names := []string{deref(e.name)}
	if e.name == nil && !e.isDefault {
		names = nil
		if e.kind == "topics" {
			topics, err := c.adm.ListTopicsWithInternal(c)
			if err != nil {
				return err
			}
			names = topics.Names()
		} else {
			brokers, err := c.adm.ListBrokers(c)
			if err != nil {
				return err
			}
			for _, id := range brokers.NodeIDs() {
				names = append(names, strconv.Itoa(int(id)))
			}
			if e.kind == "brokers" {
				names = append(names, "")
			}
		}
	}
	for _, name := range names {
		if err := printResource(c, e.kind, name); err != nil {
			return err
		}
	}
	return nil
}

func printResource(c *call, kind, name string) error {
	all := c.has("all") || kind == "broker-loggers"
	if likeKafka4() && kind == "topics" {
		if found, err := c.adm.ListTopicsWithInternal(c, name); err == nil && !found.Has(name) {
			c.printf("The topic '%s' doesn't exist and doesn't have dynamic config.\n", name)
			return nil
		}
	}
	what := "Dynamic"
	if c.has("all") {
		what = "All"
	}
	switch {
	case name == "":
		c.printf("Default configs for %s in the cluster are:\n", kind)
	default:
		c.printf("%s configs for %s %s are:\n", what, strings.TrimSuffix(kind, "s"), name)
	}
	configs, err := describeResource(c, kind, name, all)
	if err != nil {
		return err
	}
	for _, x := range configs {
		value := "null"
		if x.Value != nil {
			value = *x.Value
		}
		var synonyms []string
		for _, s := range x.ConfigSynonyms {
			v := "null"
			if s.Value != nil {
				v = *s.Value
			}
			source := s.Source.String()
			if s.Source == kmsg.ConfigSourceGroupConfig || s.Source == kmsg.ConfigSourceClientMetricsConfig {
				source = "DYNAMIC_" + source
			}
			synonyms = append(synonyms, fmt.Sprintf("%s:%s=%s", source, s.Name, v))
		}
		c.printf("  %s=%s sensitive=%v synonyms={%s}\n", x.Name, value, x.IsSensitive, strings.Join(synonyms, ", "))
	}
	return nil
}

// describeResource returns the settings of a topic or broker, without all only those made for it.
func describeResource(c *call, kind, name string, all bool) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	res := kmsg.NewDescribeConfigsRequestResource()
	res.ResourceType, res.ResourceName = resourceTypes[kind], name
	req.Resources = append(req.Resources, res)
	own := map[string]kmsg.ConfigSource{"topics": kmsg.ConfigSourceDynamicTopicConfig, "groups": kmsg.ConfigSourceGroupConfig,
		"brokers": kmsg.ConfigSourceDynamicBrokerConfig, "broker-loggers": kmsg.ConfigSourceDynamicBrokerLoggerConfig,
		subscriptionKind: kmsg.ConfigSourceClientMetricsConfig}[kind]
	if kind == "brokers" && name == "" {
		own = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	var out []kmsg.DescribeConfigsResponseResourceConfig
	for _, shard := range c.client().RequestSharded(c, req) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		for _, r := range shard.Resp.(*kmsg.DescribeConfigsResponse).Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				text := exception(err, "")
				if r.ErrorMessage != nil { // brokers send an empty one for topics that do not exist
					text = strings.TrimSuffix(exception(err, "-"), "-") + *r.ErrorMessage
				}
				return nil, &refusal{text}
			}
			for _, x := range r.Configs {
				if all || x.Source == own {
					out = append(out, x)
				}
			}
		}
	}
	slices.SortFunc(out, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}
