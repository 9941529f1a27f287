package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// Log levels are the configs of the resource BROKER_LOGGER, whose name is this broker's id (KIP-412). DescribeConfigs
// returns them. IncrementalAlterConfigs changes them at once and until the broker stops; they are not in the store. A
// refused request changes no level. The first matching refusal is the answer:
//
//	no ALTER_CONFIGS on the cluster                          CLUSTER_AUTHORIZATION_FAILED
//	not this broker's id                                     INVALID_REQUEST
//	append or subtract                                       INVALID_REQUEST
//	a logger that does not exist, an unknown level         INVALID_CONFIG
//	deletion of the root's level                              INVALID_REQUEST
//
// Kafka: ConfigAdminManager.validateLogLevelConfigs and alterLogLevelConfigs.

// alterLogLevels changes the levels of a resource that passed checkResources and the authorization.
func (h *Handlers) alterLogLevels(c *configResource, validateOnly bool) cluster.APIError {
	if e := checkNodeID(c.name, h.d.BrokerID); e.Failed() {
		return e
	}
	levels := h.d.LogLevels
	for _, change := range c.Changes {
		if e := checkLogLevel(levels, change); e.Failed() {
			return e
		}
	}
	if validateOnly {
		return cluster.APIError{}
	}
	for _, change := range c.Changes {
		if change.Op == config.Delete {
			levels.Unset(change.Name)
		} else if level, lasts, err := loglevel.ParseChange(*change.Value); err == nil && lasts > 0 {
			levels.SetFor(change.Name, level, lasts)
		} else if err == nil {
			levels.Set(change.Name, level)
		}
	}
	return cluster.APIError{}
}

func checkLogLevel(levels *loglevel.Levels, c config.Change) cluster.APIError {
	switch {
	case c.Op != config.Set && c.Op != config.Delete:
		return cluster.Errorf(cluster.InvalidRequest, "The level of logger %s can only be set or deleted.", c.Name)
	case !loglevel.IsLogger(c.Name):
		return cluster.Errorf(cluster.InvalidConfig, "Logger %s does not exist. The loggers are: %s.", c.Name, strings.Join(levels.Names(), ", "))
	case c.Op == config.Delete && c.Name == loglevel.Root:
		return cluster.Errorf(cluster.InvalidRequest, "The level of the %s logger cannot be deleted.", loglevel.Root)
	case c.Op == config.Delete:
		return cluster.APIError{}
	}
	if _, _, err := loglevel.ParseChange(*c.Value); err != nil {
		return cluster.Errorf(cluster.InvalidConfig, "Logger %s: %v.", c.Name, err)
	}
	return cluster.APIError{}
}

// describeLogLevels returns the loggers with their levels.
func (h *Handlers) describeLogLevels(res *kmsg.DescribeConfigsRequestResource) ([]config.Entry, cluster.APIError) {
	if res.ResourceName == "" {
		return nil, cluster.Errorf(cluster.InvalidRequest, "Broker id must not be empty")
	}
	if e := h.checkDescribedBroker(res.ResourceName, ""); e.Failed() {
		return nil, e
	}
	var out []config.Entry
	for _, name := range h.d.LogLevels.Names() {
		if keys := askedKeys(res); keys != nil && !slices.Contains(keys, name) {
			continue
		}
		level := h.d.LogLevels.Level(name)
		out = append(out, config.Entry{Name: name, Value: &level, Source: config.DynamicBrokerLogger})
	}
	return out, cluster.APIError{}
}
