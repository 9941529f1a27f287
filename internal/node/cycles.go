package node

import (
	"context"
	"sync/atomic"

	"klamm/internal/base/volume"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/coordinator"
	"klamm/internal/broker/lifecycle"
	registry "klamm/internal/broker/registry/coordinator"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/controller/driver"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/trash"
	"klamm/internal/recovery/undo"
	"klamm/internal/security/authorizer"
	"klamm/internal/server/api"
	"klamm/internal/server/audit"
	"klamm/internal/stores"
)

// cycles lets a part call a part that is created after it and depends on it. Each method is one
// such call. The constructor of a group fills in its parts, before the earlier part runs and can make the call.
type cycles struct {
	replicas  *replica.Manager
	leftovers *lifecycle.Leftovers
	trash     *trash.Trash
	groups    *coordinator.Coordinator
	driver    *driver.Driver
	presence  *lifecycle.Presence
	audit     *audit.Audit
	undo      *undo.Service
	registry  *registry.Coordinator
	server    *wire.Server
	handlers  *api.Handlers

	stores atomic.Pointer[stores.Host] // its caller runs before it is set
}

// Logs and replicas: replicas keep their records in logs, and go offline when a log fails.

func (c *cycles) logDirFailed(dir string, err error) { c.replicas.OnLogDirFailure(dir, err) }

func (c *cycles) logFailed(tp cluster.TopicPartition, err error) { c.replicas.OnLogFailure(tp, err) }

// Replicas and trash: the trash removes and restores replicas, and knows which restored ones must refuse producers.

func (c *cycles) awaitsMarkers(id cluster.TopicID, p int32) bool { return c.trash.AwaitsMarkers(id, p) }

func (c *cycles) awaitsMerge(topic string, id cluster.TopicID) bool {
	return c.trash.AwaitsMerge(topic, id)
}

// Replicas and undo: the undo moves the starts of leaders, and a replica asks for its purges before it leads.
func (c *cycles) storedStarts(reread bool) (replica.StoredStarts, error) {
	return c.undo.StoredStarts(reread)
}

// Replicas and the schema registry: the registry appends to its topic, whose leader then refuses other writers.
func (c *cycles) ownsSchemas() bool { return c.registry.Owns() }

// Share groups and handlers: the handlers pass requests on, and create the topic of the state at its first use.
func (c *cycles) createShareState(ctx context.Context) { c.handlers.CreateShareState(ctx) }

func (c *cycles) createOwnTopic(ctx context.Context, t topics.NewTopic) error {
	return c.handlers.CreateOwnTopic(ctx, t)
}

// Restores and handlers: the handlers pass on the requests of merges and of the bucket, and restore their topics.

func (c *cycles) createTopic(ctx context.Context, t *topics.Creation, validateOnly bool) {
	c.handlers.CreateTopic(ctx, t, validateOnly)
}

// Trash and groups: the coordinator hands over the offsets of deleted topics, and gets those of restored ones back.

func (c *cycles) restoreOffsets(partition int32, offsets []group.DroppedOffset, done func(ok bool)) {
	c.groups.RestoreOffsets(partition, offsets, done)
}

func (c *cycles) resetPositions(ctx context.Context, partition int32, e group.ResetPositions) (group.ResetResult, error) {
	return c.groups.ResetPositions(ctx, partition, e)
}

// Trash and undo: the undo keeps hidden records in the space of the trash, which decides what gives way.
func (c *cycles) hiddenRecords(ctx context.Context, v *volume.Volume) (trash.Occupants, error) {
	return c.undo.Occupants(ctx, v)
}

// Downloads and trash: the trash asks whether a topic from the bucket is here, and reports it when it is.
func (c *cycles) downloadEnded() { c.trash.Downloaded() }

// Trash and audit: the audit writes to a topic, and the trash notes its own removals there.
func (c *cycles) noteChange(change klammapi.Change) { c.audit.Note(change) }

// Registration and presence: the broker's presence and its leftovers belong to one registration.
func (c *cycles) registeredAgain() {
	c.presence.RegisteredAgain()
	c.leftovers.RegisteredAgain()
}

// Controller and its chores: tokens, trash and downloads have work that only the controller's broker does.
func (c *cycles) isController() bool { return c.driver.IsActive() }

// Transactions and server: the server passes requests to the coordinator, whose version producers read on connecting.
func (c *cycles) reconnectProducers() { c.server.ReconnectProducers() }

// Withdrawal and server: the controller asks the withdrawal before an election, and is older than the server.
func (c *cycles) disconnectClients() { c.server.Disconnect() }

// Certificates and stores: the certificates of the store are watched before it is open, and change when it moves.
func (c *cycles) storeConfig(atStart *config.Broker) *config.Broker {
	if s := c.stores.Load(); s != nil {
		return s.Now().Config
	}
	return atStart
}

// Authorizer and server: the server asks the authorizer, which keeps the rights of the brokers that are connected.
func (c *cycles) connectedBrokers() (out []authorizer.Client) {
	for _, conn := range c.server.Connections() {
		if conn.InterBroker() && conn.FromBroker() {
			out = append(out, authorizer.Client{Principal: conn.Principal(), Host: conn.RemoteHost()})
		}
	}
	return out
}

// Presence and requests: requests wait for the presence, which reports why those of the controller do not arrive.
func (c *cycles) controllerDenial() error { return c.handlers.ControllerDenial() }

func (c *cycles) lastRefusal() error { return c.server.LastRefusal() }
