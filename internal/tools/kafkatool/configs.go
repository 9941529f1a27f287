package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/config"
)

var configsTool = tool{name: "kafka-configs.sh", does: "describe and change settings of topics, brokers, users, clients and addresses", check: checkConfigOptions, run: runConfigs, options: []option{
	{name: "add-config", many: true, arg: "k1=v1,k2=[v1,v2]", help: "Settings to add or change. Square brackets hold values with commas."},
	{name: "add-config-file", arg: "file", help: "The same from a file of properties."},
	{name: "all", help: "With --describe: all settings, also defaults."},
	{name: "alter", help: "Change settings."},
	bootstrapOption,
	{name: "broker", arg: "id", help: "The broker's id."},
	{name: "broker-defaults", help: "The defaults of all brokers."},
	{name: "broker-logger", arg: "id", help: "The broker whose log levels are meant."},
	{name: "client", arg: "client id", help: "The client id."},
	{name: "client-defaults", help: "The defaults of all client ids."},
	configOption,
	{name: "delete-config", many: true, arg: "k1,k2", help: "Settings to remove."},
	{name: "describe", help: "List settings."},
	{name: "entity-default", help: "The defaults of the entity type before it."},
	{name: "entity-name", many: true, arg: "name", help: "Name of the entity type before it."},
	{name: "entity-type", many: true, arg: "type", help: "topics, clients, users, brokers, broker-loggers or ips."},
	{name: "force", help: "Ask nothing."},
	{name: "ip", arg: "address", help: "The address."},
	{name: "ip-defaults", help: "The defaults of all addresses."},
	{name: "topic", arg: "name", help: "The topic."},
	{name: "user", arg: "name", help: "The user's principal name."},
	{name: "user-defaults", help: "The defaults of all users."},
}}

// entity is the owner of settings. A nil name stands for the default, or with describe for all.
type entity struct {
	kind      string // topics, brokers, ...
	name      *string
	isDefault bool
}

var entityKinds = []string{"topics", "clients", "users", "brokers", "broker-loggers", "ips"}

// entities reads --entity-type with its --entity-name or --entity-default, and the short forms.
func (a *arguments) entities() ([]entity, error) {
	var out []entity
	for _, o := range a.order {
		switch name := o.name; name {
		case "entity-type":
			kind := o.value
			if !slices.Contains(entityKinds, kind) {
				return nil, says("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument",
					kind, strings.Join([]string{"topics", "clients", "users", "brokers", "ips", "client-metrics", "broker-loggers"}, ", "))
			}
			out = append(out, entity{kind: kind})
		case "entity-name", "entity-default":
			at := slices.IndexFunc(out, func(e entity) bool { return e.name == nil && !e.isDefault })
			if at < 0 {
				return nil, errors.New("--entity-name or --entity-default stands without its --entity-type")
			}
			if name == "entity-default" {
				out[at].isDefault = true
			} else {
				out[at].name = kmsg.StringPtr(o.value)
			}
		case "topic", "client", "user", "broker", "broker-logger", "ip":
			out = append(out, entity{kind: name + "s", name: kmsg.StringPtr(o.value)})
		case "client-defaults", "user-defaults", "broker-defaults", "ip-defaults":
			out = append(out, entity{kind: strings.TrimSuffix(name, "-defaults") + "s", isDefault: true})
		}
	}
	if len(out) == 0 {
		return nil, says("At least one entity type must be specified")
	}
	return out, nil
}

func checkConfigOptions(a *arguments) error {
	if !a.has("alter") {
		return nil
	}
	entities, err := a.entities()
	if err != nil {
		return err
	}
	var kinds []string
	for _, e := range entities {
		if e.name == nil && !e.isDefault { // the request would change the defaults
			return says("an entity-name or default entity must be specified with --alter of %s", e.kind)
		}
		kinds = append(kinds, e.kind)
	}
	if slices.Sort(kinds); len(kinds) > 1 && !slices.Equal(kinds, []string{"clients", "users"}) {
		return says("Only 'users' and 'clients' entity types may be specified together")
	}
	return nil
}

func runConfigs(c *call) error {
	action, err := c.exactlyOne("Command must include exactly one action: --describe, --alter", "describe", "alter")
	if err != nil {
		return err
	}
	entities, err := c.entities()
	if err != nil {
		return err
	}
	if action == "alter" {
		err = alterConfigs(c, entities)
	} else {
		err = describeConfigs(c, entities)
	}
	if id := deref(entities[0].name); id != "" && strings.HasPrefix(entities[0].kind, "broker") && unknownBroker(err) {
		return says("Broker %s is not running. kafka-broker-api-versions.sh lists the running brokers.", id)
	}
	var refusal *refusal
	if errors.As(err, &refusal) {
		c.errorf("Error while executing config command with args '%s'\njava.util.concurrent.ExecutionException: %s\n", strings.Join(c.raw, " "), refusal.text)
		return exit(1)
	}
	return err
}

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
			add[strings.TrimSpace(key)] = strings.Trim(strings.TrimSpace(value), "[]")
		}
	}
	if file := c.value("add-config-file"); file != "" {
		text, err := readFile(file)
		if err != nil {
			return nil, nil, err
		}
		props, err := config.ParseProperties(string(text))
		if err != nil {
			return nil, nil, err
		}
		for k, v := range props {
			add[k] = v
		}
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
	return add, del, nil
}

// splitConfigs splits at commas outside of square brackets.
func splitConfigs(text string) []string {
	var parts []string
	depth, begin := 0, 0
	for i, r := range text {
		switch r {
		case '[':
			depth++
		case ']':
			depth--
		case ',':
			if depth == 0 {
				parts = append(parts, text[begin:i])
				begin = i + 1
			}
		}
	}
	return append(parts, text[begin:])
}

func alterConfigs(c *call, entities []entity) error {
	add, del, err := c.changes()
	if err != nil {
		return err
	}
	first := entities[0]
	switch first.kind {
	case "topics", "brokers", "broker-loggers":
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

var resourceTypes = map[string]kmsg.ConfigResourceType{"topics": kmsg.ConfigResourceTypeTopic, "brokers": kmsg.ConfigResourceTypeBroker, "broker-loggers": kmsg.ConfigResourceTypeBrokerLogger}

func alterResource(c *call, e entity, add map[string]string, del []string) error {
	if e.name == nil && e.kind != "brokers" {
		return fmt.Errorf("an entity name must be specified with --alter of %s", e.kind)
	}
	name := ""
	if e.name != nil {
		name = *e.name
	}
	if len(del) > 0 {
		present, err := describeResource(c, e.kind, name, false)
		if err != nil {
			return err
		}
		unknown := slices.DeleteFunc(slices.Clone(del), func(key string) bool {
			return slices.ContainsFunc(present, func(x kmsg.DescribeConfigsResponseResourceConfig) bool { return x.Name == key })
		})
		if len(unknown) > 0 {
			return says("Invalid config(s): %s", strings.Join(unknown, ","))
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

var quotaKeys = []string{"consumer_byte_rate", "producer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}

func isScram(key string) bool { return strings.HasPrefix(key, "SCRAM-SHA-") }

// alterClients changes quotas and SCRAM credentials of users, clients and addresses.
func alterClients(c *call, entities []entity, add map[string]string, del []string) error {
	keys := slices.Clone(del)
	for key := range add {
		keys = append(keys, key)
	}
	scram := slices.ContainsFunc(keys, isScram)
	if scram && slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(quotaKeys, key) }) {
		return says("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
	}
	if unknown := slices.DeleteFunc(keys, func(key string) bool {
		return slices.Contains(quotaKeys, key) || isScram(key) && entities[0].kind == "users"
	}); len(unknown) > 0 {
		what := "quota"
		if entities[0].kind == "users" && len(entities) == 1 {
			what = "quota and SCRAM credential"
		}
		slices.Sort(unknown)
		return says("Only %s configs can be added for '%s' using --bootstrap-server. Unexpected config names: Set(%s)", what, entities[0].kind, strings.Join(unknown, ", "))
	}
	if scram {
		if len(entities) != 1 || entities[0].name == nil {
			return says("SCRAM credentials belong to one user")
		}
		return alterScram(c, *entities[0].name, add, del)
	}
	entry := kadm.AlterClientQuotaEntry{Entity: quotaEntity(entities)}
	for key, text := range add {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return says("Cannot parse quota configuration value for %s: %s", key, text)
		}
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: v})
	}
	for _, key := range del {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	resp, err := c.adm.AlterClientQuotas(c, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return err
	}
	for _, r := range resp {
		if r.Err != nil {
			return &refusal{exception(r.Err, r.ErrMessage)}
		}
	}
	return nil
}

var quotaTypes = map[string]string{"users": "user", "clients": "client-id", "ips": "ip"}

func quotaEntity(entities []entity) kadm.ClientQuotaEntity {
	var out kadm.ClientQuotaEntity
	for _, e := range entities {
		out = append(out, kadm.ClientQuotaEntityComponent{Type: quotaTypes[e.kind], Name: e.name})
	}
	return out
}

const (
	defaultIterations = 4096
	minIterations     = 4096
)

// scramCredential has the password at its end, because that may contain commas.
var scramCredential = lazy.Regexp(`^\s*(?:iterations=(\d+),\s*)?password=(.*)$`)

func alterScram(c *call, user string, add map[string]string, del []string) error {
	mechanisms := map[string]kadm.ScramMechanism{"SCRAM-SHA-256": kadm.ScramSha256, "SCRAM-SHA-512": kadm.ScramSha512}
	var deletes []kadm.DeleteSCRAM
	for _, key := range del {
		deletes = append(deletes, kadm.DeleteSCRAM{User: user, Mechanism: mechanisms[key]})
	}
	var upserts []kadm.UpsertSCRAM
	for key, text := range add {
		m := scramCredential().FindStringSubmatch(text)
		if m == nil {
			return says("Invalid credential property %s. Use [password=...] or [iterations=...,password=...]", key)
		}
		iterations, err := strconv.ParseInt(cmp.Or(m[1], strconv.Itoa(defaultIterations)), 10, 32)
		if err != nil {
			return err
		}
		u := kadm.UpsertSCRAM{User: user, Mechanism: mechanisms[key], Iterations: int32(iterations), Password: m[2]}
		if u.Iterations < minIterations {
			return says("Iterations %d is less than the minimum %d required for %s", u.Iterations, minIterations, key)
		}
		if u.Password == "" {
			return fmt.Errorf("password must be specified for %s", key)
		}
		upserts = append(upserts, u)
	}
	resp, err := c.adm.AlterUserSCRAMs(c, deletes, upserts)
	if err != nil {
		return err
	}
	for _, r := range resp.Sorted() {
		if r.Err != nil {
			return &refusal{exception(r.Err, r.ErrMessage)}
		}
	}
	return nil
}

func describeConfigs(c *call, entities []entity) error {
	switch entities[0].kind {
	case "topics", "brokers", "broker-loggers":
		return describeResources(c, entities[0])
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
	if all {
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
			synonyms = append(synonyms, fmt.Sprintf("%s:%s=%s", s.Source, s.Name, v))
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
	own := map[string]kmsg.ConfigSource{"topics": kmsg.ConfigSourceDynamicTopicConfig, "brokers": kmsg.ConfigSourceDynamicBrokerConfig, "broker-loggers": kmsg.ConfigSourceDynamicBrokerLoggerConfig}[kind]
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

func describeQuotas(c *call, entities []entity) error {
	var filter []kadm.DescribeClientQuotaComponent
	for _, e := range entities {
		f := kadm.DescribeClientQuotaComponent{Type: quotaTypes[e.kind], MatchName: e.name, MatchType: kmsg.QuotasMatchTypeExact}
		switch {
		case e.isDefault:
			f.MatchType = kmsg.QuotasMatchTypeDefault
		case e.name == nil:
			f.MatchType = kmsg.QuotasMatchTypeAny
		}
		filter = append(filter, f)
	}
	quotas, err := c.adm.DescribeClientQuotas(c, true, filter)
	if err != nil {
		return err
	}
	for _, q := range quotas {
		names := map[string]string{}
		for _, e := range q.Entity {
			kind := map[string]string{"user": "user-principal", "client-id": "client-id", "ip": "ip"}[e.Type]
			if e.Name == nil {
				names[e.Type] = "the default " + kind
			} else {
				names[e.Type] = fmt.Sprintf("%s '%s'", kind, *e.Name)
			}
		}
		var who []string
		for _, kind := range []string{"user", "client-id", "ip"} {
			if names[kind] != "" {
				who = append(who, names[kind])
			}
		}
		values := slices.SortedFunc(slices.Values(q.Values), func(a, b kadm.ClientQuotaValue) int { return cmp.Compare(a.Key, b.Key) })
		var limits []string
		for _, v := range values {
			limits = append(limits, v.Key+"="+config.RenderDouble(v.Value))
		}
		c.printf("Quota configs for %s are %s\n", strings.Join(who, ", "), strings.Join(limits, ", "))
	}
	return nil
}

func describeScram(c *call, user *string) error {
	var names []string
	if user != nil {
		names = []string{*user}
	}
	users, err := c.adm.DescribeUserSCRAMs(c, names...)
	if err != nil {
		return err
	}
	for _, u := range users.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		}
		if u.Err != nil {
			return &refusal{exception(u.Err, u.ErrMessage)}
		}
		var creds []string
		for _, i := range u.CredInfos {
			creds = append(creds, fmt.Sprintf("%s=iterations=%d", i.Mechanism, i.Iterations))
		}
		c.printf("SCRAM credential configs for user-principal '%s' are %s\n", u.User, strings.Join(creds, ", "))
	}
	return nil
}
