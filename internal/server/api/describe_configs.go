package api

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/api/auditing"
)

// DescribeConfigs, key 32, versions 0-4. It needs DESCRIBE_CONFIGS on the topic, the group or the cluster. The settings
// of topics and groups are read from the store, so every broker returns them once their change was answered. A broker
// describes itself (by id) and the defaults for all brokers (empty name) as it applies them.
//
//	v1  sources and, if asked for, synonyms
//	v3  types and, if asked for, documentation
func (h *Handlers) handleDescribeConfigs(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeConfigsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	resources := describedOnce(req.Resources)
	var names, groupIDs, subscribed []string
	for _, res := range resources {
		// Do not read settings that the client may not see.
		if res.ResourceType == kmsg.ConfigResourceTypeTopic && h.allowedQuietly(r, acl.DescribeConfigs, acl.Topic, res.ResourceName) {
			names = append(names, res.ResourceName)
		}
		if res.ResourceType == kmsg.ConfigResourceTypeGroupConfig && res.ResourceName != "" && h.allowedQuietly(r, acl.DescribeConfigs, acl.Group, res.ResourceName) {
			groupIDs = append(groupIDs, res.ResourceName)
		}
		if res.ResourceType == kmsg.ConfigResourceTypeClientMetrics && res.ResourceName != "" && h.allowedQuietly(r, acl.DescribeConfigs, acl.Cluster, acl.ClusterName) {
			subscribed = append(subscribed, res.ResourceName)
		}
	}
	groups, subscriptions := h.settings.GroupSettings(ctx, groupIDs), h.settings.SubscriptionSettings(ctx, subscribed)
	found, err := topics.Read(ctx, h.d.Store, names)
	if err != nil {
		h.d.Log.Error("cannot read settings in the metadata store", "err", err)
	}
	full := cluster.None // the code for the rest, once the memory is used up
	for _, res := range resources {
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = res.ResourceType, res.ResourceName
		out.Configs = []kmsg.DescribeConfigsResponseResourceConfig{}
		var entries []config.Entry
		var e cluster.APIError
		denied := h.configsDenied(r, acl.DescribeConfigs, res.ResourceType, res.ResourceName)
		switch {
		case denied.Failed():
			e = denied
		case res.ResourceType == kmsg.ConfigResourceTypeTopic:
			if e = coord.APIError(err); err == nil {
				entries, e = h.describeTopicConfigs(r, &res, found[res.ResourceName])
			}
		case res.ResourceType == kmsg.ConfigResourceTypeBroker:
			entries, e = h.describeBrokerConfigs(&res)
		case res.ResourceType == kmsg.ConfigResourceTypeBrokerLogger:
			entries, e = h.describeLogLevels(&res)
		case res.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
			entries, e = h.describeGroupConfigs(&res, groups)
		case res.ResourceType == kmsg.ConfigResourceTypeClientMetrics:
			entries, e = describeSubscription(&res, subscriptions)
		default:
			e = cluster.Errorf(cluster.InvalidRequest, "Unsupported resource type: %s", resourceTypeName(res.ResourceType))
		}
		out.Configs = slices.Grow(out.Configs, len(entries))
		for i := range entries {
			out.Configs = append(out.Configs, describedConfig(req, &entries[i]))
		}
		if full == cluster.None {
			full = take(r, configsBytes(out.Configs), cluster.RequestTimedOut)
		}
		if full != cluster.None && !e.Failed() {
			out.Configs = []kmsg.DescribeConfigsResponseResourceConfig{}
			e = cluster.Errorf(full, "The answer exceeds klamm.client.memory.max. Ask for fewer resources at once.")
		}
		out.ErrorCode, out.ErrorMessage = int16(e.Code), new(e.Message) // Kafka: no text is empty here, not null
		resp.Resources = append(resp.Resources, out)
	}
	r.Respond(resp, 0)
}

// The memory of a setting and of a synonym in the answer, with the numbers of their encoding.
const (
	configEntryBytes = 130
	synonymBytes     = 60
)

// configsBytes returns the approximate memory of settings in the answer. Their texts are copied when it is encoded.
func configsBytes(configs []kmsg.DescribeConfigsResponseResourceConfig) (n int) {
	for i := range configs {
		c := &configs[i]
		n += configEntryBytes + len(c.Name) + 2*len(text(c.Value)) + len(text(c.Documentation))
		for _, s := range c.ConfigSynonyms {
			n += synonymBytes + len(s.Name) + len(text(s.Value))
		}
	}
	return n
}

// configsDenied returns the refusal of an operation on settings, if the client lacks permission on the topic or
// cluster.
func (h *Handlers) configsDenied(r *wire.Request, op acl.Operation, kind kmsg.ConfigResourceType, name string) cluster.APIError {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		if !h.allowed(r, op, acl.Topic, name) {
			return topicDenied
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		if !h.allowed(r, op, acl.Group, name) {
			return groupDenied
		}
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics:
		if !h.allowedOnCluster(r, op) {
			return clusterDenied
		}
	}
	return cluster.APIError{}
}

func (h *Handlers) describeTopicConfigs(r *wire.Request, res *kmsg.DescribeConfigsRequestResource,
	t *topics.Stored) ([]config.Entry, cluster.APIError) {
	if err := cluster.ValidateTopicName(res.ResourceName); err != nil {
		return nil, cluster.Errorf(cluster.InvalidTopicException, "Topic name is invalid: %v", err)
	}
	_, cached := h.d.Cache.Image().Topic(res.ResourceName)
	if !t.Exists || t.Marked && !cached {
		return nil, cluster.APIError{Code: cluster.UnknownTopicOrPartition}
	}
	settings, err := t.Settings()
	if err != nil {
		h.d.Log.Error("cannot decode settings in the metadata store", "topic", res.ResourceName, "err", err)
		return nil, cluster.APIError{Code: cluster.UnknownServerError}
	}
	entries := h.d.Config.DescribeTopicWith(res.ResourceName, settings, askedKeys(res))
	h.d.Config.DescribeReplication(entries, t.ReplicationFactor())
	if h.d.LikeKafka39 && len(res.ConfigNames) == 0 { // the list looks like that of the Kafka brokers beside this one
		entries = slices.DeleteFunc(entries, func(e config.Entry) bool {
			return e.IsDefault() && (config.IsOwnTopicKey(e.Name) || config.IsTopicKeyOfKafka4(e.Name) ||
				config.IsSchemaValidationKey(e.Name))
		})
	}
	return shownTo(r, entries, settings), cluster.APIError{}
}

// shownTo returns the description of a topic with the sources that a client gets; see config.AsDeclared.
func shownTo(r *wire.Request, entries []config.Entry, settings map[string]string) []config.Entry {
	if auditing.AuthorOf(r) == config.ByKafkaClient {
		config.AsDeclared(entries, settings)
	}
	return entries
}

func (h *Handlers) describeGroupConfigs(res *kmsg.DescribeConfigsRequestResource, stored map[string]map[string]string) ([]config.Entry, cluster.APIError) {
	if e := checkGroupResource(res.ResourceName, h.hasGroupSettings()); e.Failed() {
		return nil, e
	}
	settings, known := stored[res.ResourceName]
	if !known {
		return nil, cluster.Errorf(cluster.UnknownServerError, "The settings of the group cannot be read from the metadata store.")
	}
	return h.d.Config.DescribeGroupWith(settings, askedKeys(res)), cluster.APIError{}
}

func describeSubscription(res *kmsg.DescribeConfigsRequestResource, stored map[string]map[string]string) ([]config.Entry, cluster.APIError) {
	settings, known := stored[res.ResourceName]
	switch {
	case res.ResourceName == "":
		return nil, cluster.Errorf(cluster.InvalidRequest, "Client metrics subscription name must not be empty")
	case !known:
		return nil, cluster.Errorf(cluster.UnknownServerError, "The subscription cannot be read from the metadata store.")
	}
	return config.DescribeSubscription(settings, askedKeys(res)), cluster.APIError{}
}

func (h *Handlers) describeBrokerConfigs(res *kmsg.DescribeConfigsRequestResource) ([]config.Entry, cluster.APIError) {
	if res.ResourceName == "" {
		return h.d.Config.DescribeClusterDefault(askedKeys(res)), cluster.APIError{}
	}
	if e := h.checkDescribedBroker(res.ResourceName, " or empty string,"); e.Failed() {
		return nil, e
	}
	// The peers include stopped brokers. The store is not asked, because operators need this response while it is down.
	entries, brokers := h.d.Config.DescribeBroker(askedKeys(res)), len(h.d.Config.Peers())+1
	h.d.Config.DescribeReplication(entries, config.DefaultFactor(max(brokers, len(h.d.Cache.Image().Brokers()))))
	return entries, cluster.APIError{}
}

// checkDescribedBroker requires this broker's id. alternative is added to the message after the expected id.
func (h *Handlers) checkDescribedBroker(name, alternative string) cluster.APIError {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return cluster.Errorf(cluster.InvalidRequest, "Broker id must be an integer, but it is: %s", name)
	}
	if cluster.BrokerID(id) != h.d.BrokerID {
		return cluster.Errorf(cluster.InvalidRequest, "Unexpected broker id, expected %d%s but received %s", h.d.BrokerID, alternative, name)
	}
	return cluster.APIError{}
}

// askedKeys returns the keys to describe, or nil for all.
func askedKeys(res *kmsg.DescribeConfigsRequestResource) []string {
	if len(res.ConfigNames) == 0 {
		return nil
	}
	return res.ConfigNames
}

func describedConfig(req *kmsg.DescribeConfigsRequest, e *config.Entry) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value, out.ReadOnly, out.IsSensitive = e.Name, e.Value, e.ReadOnly, e.Sensitive
	out.IsDefault = e.IsDefault()
	out.Source = kmsg.ConfigSource(e.Source)
	out.ConfigType = kmsg.ConfigType(e.Type)
	if req.IncludeSynonyms {
		for _, s := range e.Synonyms {
			out.ConfigSynonyms = append(out.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				Name: s.Name, Value: s.Value, Source: kmsg.ConfigSource(s.Source)})
		}
	}
	if req.IncludeDocumentation {
		out.Documentation = new(e.Doc) // a pointer into the entry would keep all entries
	}
	return out
}
