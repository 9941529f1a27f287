package auditing

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// The audit reads the former settings of topics from the store. The broker's cache lacks those that only klamm knows,
// and may not have the last change yet.

// formerStateTimeout limits the wait for former settings and quotas. Without them, a change has no undo.
const formerStateTimeout = 2 * time.Second

// formerStateContext returns the context for the audit's reads.
func formerStateContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), formerStateTimeout)
}

// formerSettings has the stored settings before a request, by resourceKey. Unknown ones are missing.
type formerSettings map[string]map[string]string

// settingsBefore reads the stored settings of those of n resources that the client may change.
func (b *Broker) settingsBefore(r *wire.Request, n int, resource func(i int) (kmsg.ConfigResourceType, string)) formerSettings {
	var names, groups, subscriptions []string
	for i := range n {
		switch kind, name := resource(i); {
		case kind == kmsg.ConfigResourceTypeTopic && b.Allows(r, acl.AlterConfigs, acl.Topic, name):
			names = append(names, name)
		case kind == kmsg.ConfigResourceTypeGroupConfig && name != "" && b.Allows(r, acl.AlterConfigs, acl.Group, name):
			groups = append(groups, name)
		case kind == kmsg.ConfigResourceTypeClientMetrics && name != "" && b.Allows(r, acl.AlterConfigs, acl.Cluster, acl.ClusterName):
			subscriptions = append(subscriptions, name)
		}
	}
	if len(names)+len(groups)+len(subscriptions) == 0 {
		return nil
	}
	ctx, cancel := formerStateContext()
	defer cancel()
	found, _ := topics.Read(ctx, b.Store, names) // the changes are then reported without their undo
	before := formerSettings{}
	for name, t := range found {
		if settings, err := t.Settings(); err == nil {
			before[resourceKey(kmsg.ConfigResourceTypeTopic, name)] = settings
		}
	}
	before.add(kmsg.ConfigResourceTypeGroupConfig, b.Settings.GroupSettings(ctx, groups))
	before.add(kmsg.ConfigResourceTypeClientMetrics, b.Settings.SubscriptionSettings(ctx, subscriptions))
	return before
}

func (f formerSettings) add(kind kmsg.ConfigResourceType, byName map[string]map[string]string) {
	for name, stored := range byName {
		settings := map[string]string{} // nil would be unknown
		maps.Copy(settings, stored)
		f[resourceKey(kind, name)] = settings
	}
}

// keptTopics returns the ids of those topics that the client may delete, and that then go to the trash.
func (b *Broker) keptTopics(r *wire.Request, names []string) map[string]cluster.TopicID {
	var reads coord.Reads
	ids, own, image := map[string]cluster.TopicID{}, map[string]*coord.Found[coord.TopicSettings]{}, b.Cache.Image()
	for _, name := range names {
		if t, exists := image.Topic(name); exists && own[name] == nil && b.Allows(r, acl.Delete, acl.Topic, name) {
			ids[name], own[name] = t.ID, reads.TopicSettings(name)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := formerStateContext()
	defer cancel()
	if err := reads.Do(ctx, b.Store); err != nil {
		return nil
	}
	broker := b.Config.Broker()
	maps.DeleteFunc(ids, func(name string, id cluster.TopicID) bool {
		return !own[name].Value.IsKept(id, broker.TrashRetention > 0, broker.TrashLocked)
	})
	return ids
}
