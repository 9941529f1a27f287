package auditing

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/shell"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
)

// configChange is one setting of a request.
type configChange struct {
	key   string
	value *string // nil: removed
	op    kmsg.IncrementalAlterConfigOp
}

// AuthorOf returns the kind of client that has sent a request.
func AuthorOf(r *wire.Request) config.Author {
	if IsFromTool(r) {
		return config.ByKlammTool
	}
	return config.ByKafkaClient
}

// ConfigsAltered describes the configs that a request has altered.
func ConfigsAltered(b *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.IncrementalAlterConfigsRequest)
	if req.ValidateOnly {
		return nil
	}
	items := map[string][]Item{}
	former := b.settingsBefore(r, len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
	for _, res := range req.Resources {
		if _, again := items[resourceKey(res.ResourceType, res.ResourceName)]; again {
			continue // the answer refuses it
		}
		var changes []configChange
		for _, c := range res.Configs {
			if c.Op == kmsg.IncrementalAlterConfigOpDelete {
				if !IsFromTool(r) && config.IsUndeclared(former[resourceKey(res.ResourceType, res.ResourceName)], c.Name) {
					continue // the setting stays
				}
				c.Value = nil
			}
			changes = append(changes, configChange{c.Name, c.Value, c.Op})
		}
		items[resourceKey(res.ResourceType, res.ResourceName)] = b.settingChanges(former, res.ResourceType, res.ResourceName, changes)
	}
	return func(answer wire.Response) (out []Item) {
		for _, res := range answer.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			out = append(out, withCode(takeOut(items, resourceKey(res.ResourceType, res.ResourceName)), res.ErrorCode)...)
		}
		return out
	}
}

// ConfigsReplaced describes the configs that a request has replaced.
func ConfigsReplaced(b *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.AlterConfigsRequest)
	if req.ValidateOnly {
		return nil
	}
	items := map[string][]Item{}
	former := b.settingsBefore(r, len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
	for _, res := range req.Resources {
		if _, again := items[resourceKey(res.ResourceType, res.ResourceName)]; again {
			continue // the answer refuses it
		}
		var changes []configChange
		removed := maps.Clone(b.ownSettings(former, res.ResourceType, res.ResourceName)) // the request replaces all
		for _, c := range res.Configs {
			changes = append(changes, configChange{key: c.Name, value: c.Value})
			delete(removed, c.Name)
		}
		for _, key := range slices.Sorted(maps.Keys(removed)) {
			if !config.IsOwnTopicKey(key) {
				changes = append(changes, configChange{key: key})
			}
		}
		items[resourceKey(res.ResourceType, res.ResourceName)] = b.settingChanges(former, res.ResourceType, res.ResourceName, changes)
	}
	return func(answer wire.Response) (out []Item) {
		for _, res := range answer.(*kmsg.AlterConfigsResponse).Resources {
			out = append(out, withCode(takeOut(items, resourceKey(res.ResourceType, res.ResourceName)), res.ErrorCode)...)
		}
		return out
	}
}

func resourceKey(kind kmsg.ConfigResourceType, name string) string {
	return fmt.Sprint(int8(kind), " ", name)
}

// takeOut removes the changes of a resource and returns them. So a resource that an answer repeats is reported once.
func takeOut(items map[string][]Item, resource string) []Item {
	found := items[resource]
	delete(items, resource)
	return found
}

func withCode(items []Item, code int16) []Item {
	for i := range items {
		items[i].Code = code
	}
	return items
}

// ownSettings returns the settings that are set for a resource. Of brokers, only this one is known. Secrets have no
// value. It returns nil if they are not known. The caller must not change the result.
func (b *Broker) ownSettings(former formerSettings, kind kmsg.ConfigResourceType, name string) map[string]string {
	var entries []config.Entry
	switch {
	case kind == kmsg.ConfigResourceTypeTopic, kind == kmsg.ConfigResourceTypeGroupConfig, kind == kmsg.ConfigResourceTypeClientMetrics:
		return former[resourceKey(kind, name)]
	case kind == kmsg.ConfigResourceTypeBroker && name == "":
		entries = b.Config.DescribeClusterDefault(nil)
	case kind == kmsg.ConfigResourceTypeBroker && name == fmt.Sprint(b.ID):
		entries = slices.DeleteFunc(b.Config.DescribeBroker(nil), func(e config.Entry) bool {
			return e.Source != config.DynamicBroker || len(e.Synonyms) > 0 && e.Synonyms[0].Name != e.Name
		})
	}
	own := map[string]string{}
	for _, e := range entries {
		if own[e.Name] = ""; e.Value != nil {
			own[e.Name] = *e.Value
		}
	}
	return own
}

// settingChanges describes changes of settings, with the former values, so that they can be undone.
func (b *Broker) settingChanges(former formerSettings, kind kmsg.ConfigResourceType, name string, changes []configChange) (out []Item) {
	thing, address, topic := "broker "+name, "broker/"+name, ""
	before := b.ownSettings(former, kind, name)
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		thing, address, topic = "topic "+name, "topic/"+name, name
	case kind == kmsg.ConfigResourceTypeBroker && name == "":
		thing, address = "all brokers", "brokers"
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		thing, address = "group "+name, ""
	case kind == kmsg.ConfigResourceTypeClientMetrics:
		thing, address = "client metrics subscription "+name, ""
	case kind != kmsg.ConfigResourceTypeBroker:
		thing, address = "log levels of broker "+name, ""
	}
	for _, c := range changes {
		item := Item{What: fmt.Sprintf("remove %s of %s", c.key, thing), Topic: topic, Shows: klammapi.ShowsSettings}
		if item.Routine = config.IsThrottleKey(c.key); config.IsRetentionKey(c.key) {
			item.Target = &undo.Target{Topic: topic}
		}
		switch {
		case c.value == nil:
		case c.op == kmsg.IncrementalAlterConfigOpAppend:
			item.What = fmt.Sprintf("add %s to %s of %s", shownValue(c.key, *c.value), c.key, thing)
		case c.op == kmsg.IncrementalAlterConfigOpSubtract:
			item.What = fmt.Sprintf("remove %s from %s of %s", shownValue(c.key, *c.value), c.key, thing)
		default:
			item.What = fmt.Sprintf("set %s=%s of %s", c.key, shownValue(c.key, *c.value), thing)
		}
		was, had := before[c.key]
		if c.value == nil && !had && kind != kmsg.ConfigResourceTypeBrokerLogger && before != nil {
			continue // the setting does not exist
		}
		switch {
		case address == "" || before == nil || isSecret(c.key):
		case had:
			item.Undo = shell.Command("klamm config set", address, shell.Quoted(c.key+"="+was))
		default:
			item.Undo = shell.Command("klamm config unset", address, c.key)
		}
		out = append(out, item)
	}
	return out
}

// isSecret reports whether the value of a setting must not be reported. That includes values of unknown settings.
func isSecret(key string) bool {
	_, ofTopics := config.LookupTopic(key)
	_, ofGroups := config.LookupGroup(key)
	_, ofSubscriptions := config.LookupSubscription(key)
	if ofTopics || ofGroups || ofSubscriptions {
		return false
	}
	d, known := config.LookupBroker(key)
	return !known || d.Type == config.Password
}

// shownValueMax is the largest number of reported characters of a value.
const shownValueMax = 200

func shownValue(key, value string) string {
	if isSecret(key) && !loglevel.IsLogger(key) {
		return "(hidden)"
	}
	return loglevel.Clip(value, shownValueMax)
}
