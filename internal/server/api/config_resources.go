package api

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/api/auditing"
)

// configResource is one resource whose configs a request changes.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
	settings.Alteration
}

func resourceTypeName(kind kmsg.ConfigResourceType) string {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return "TOPIC"
	case kmsg.ConfigResourceTypeBroker:
		return "BROKER"
	case kmsg.ConfigResourceTypeBrokerLogger:
		return "BROKER_LOGGER"
	case kmsg.ConfigResourceTypeClientMetrics:
		return "CLIENT_METRICS"
	case kmsg.ConfigResourceTypeGroupConfig:
		return "GROUP"
	default:
		return "UNKNOWN"
	}
}

// alterConfigs checks and authorizes the changes, and applies the valid ones.
func (h *Handlers) alterConfigs(ctx context.Context, r *wire.Request, items []*configResource, validateOnly bool) {
	checkResources(items, h.d.BrokerID, h.hasGroupSettings())
	var stored []*settings.Alteration
	for _, c := range items {
		if !c.Err.Failed() {
			c.Err = cluster.APIError{Code: h.configsDenied(r, acl.AlterConfigs, c.kind, c.name).Code} // Kafka: without a text
		}
		if c.Err.Failed() {
			continue
		}
		switch c.kind {
		case kmsg.ConfigResourceTypeBrokerLogger:
			c.Err = h.alterLogLevels(c, validateOnly)
			continue
		case kmsg.ConfigResourceTypeGroupConfig:
			c.Err = h.settings.AlterGroup(ctx, c.name, c.Changes, c.Replace, validateOnly)
			continue
		case kmsg.ConfigResourceTypeClientMetrics:
			c.Err = h.settings.AlterSubscription(ctx, c.name, c.Changes, c.Replace, validateOnly)
			continue
		case kmsg.ConfigResourceTypeBroker:
			c.Entity = settings.Broker(c.name)
		case kmsg.ConfigResourceTypeTopic:
			c.Entity, c.Author = settings.Topic(c.name), auditing.AuthorOf(r)
		}
		stored = append(stored, &c.Alteration)
	}
	h.settings.Alter(ctx, stored, validateOnly)
}

// checkResources runs the checks that need no store (Kafka: ConfigAdminManager.preprocess). A request may name each
// resource only once, and each key of it once. Only deletions have no value. Only the broker itself changes its
// settings.
func checkResources(items []*configResource, self cluster.BrokerID, groups bool) {
	type key struct {
		kind kmsg.ConfigResourceType
		name string
	}
	times := map[key]int{}
	for _, c := range items {
		times[key{c.kind, c.name}]++
	}
	for _, c := range items {
		switch e := checkChanges(c.Changes); {
		case times[key{c.kind, c.name}] > 1:
			c.Err = cluster.Errorf(cluster.InvalidRequest, "Each resource must appear at most once.")
		case e.Failed():
			c.Err = e
		case c.kind == kmsg.ConfigResourceTypeTopic:
			if c.name == "" {
				c.Err = cluster.Errorf(cluster.InvalidRequest, "Default topic resources are not allowed.")
			}
		case c.kind == kmsg.ConfigResourceTypeBroker:
			if c.name != "" {
				c.Err = checkNodeID(c.name, self)
			}
		case c.kind == kmsg.ConfigResourceTypeGroupConfig:
			c.Err = checkGroupResource(c.name, groups)
		case c.kind == kmsg.ConfigResourceTypeClientMetrics:
			if c.name == "" {
				c.Err = cluster.Errorf(cluster.InvalidRequest, "Subscription name can't be empty")
			}
		case c.kind == kmsg.ConfigResourceTypeBrokerLogger && !c.Replace: // alterLogLevels checks it after the authorization
		default:
			c.Err = cluster.Errorf(cluster.InvalidRequest, "Unknown resource type %d", c.kind)
		}
	}
}

func checkGroupResource(id string, offered bool) cluster.APIError {
	switch {
	case !offered:
		return cluster.Errorf(cluster.InvalidRequest, "Groups have no settings until the cluster offers consumer groups and share groups. klamm doctor says why it does not.")
	case id == "":
		return cluster.Errorf(cluster.InvalidRequest, "Default group resources are not allowed.")
	}
	return cluster.APIError{}
}

func checkChanges(changes []config.Change) cluster.APIError {
	seen := map[string]bool{}
	var null []string
	for _, c := range changes {
		if seen[c.Name] {
			return cluster.Errorf(cluster.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[c.Name] = true
		if c.Value == nil && c.Op != config.Delete {
			null = append(null, c.Name)
		}
	}
	if null != nil {
		return cluster.Errorf(cluster.InvalidRequest, "Null value not supported for : %s", strings.Join(null, ", "))
	}
	return cluster.APIError{}
}

func checkNodeID(name string, self cluster.BrokerID) cluster.APIError {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return cluster.Errorf(cluster.InvalidRequest, "Node id must be an integer, but it is: %s", name)
	}
	if cluster.BrokerID(id) != self {
		return cluster.Errorf(cluster.InvalidRequest, "Unexpected broker id, expected %d, but received %s", self, name)
	}
	return cluster.APIError{}
}
