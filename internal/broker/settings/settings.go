// Package settings keeps the settings of topics, groups, brokers, users, client ids and addresses in nodes of the
// metadata store (Kafka: ZkAdminManager, DynamicConfigManager and the config handlers). Manager changes them there.
// Follower applies them to this broker. Both are independent of the Kafka protocol; package api translates.
//
// A change is written on condition that the node is unchanged since it was read, together with a notification that
// makes all brokers read it. Kafka overwrites the node, so it can lose one of two concurrent changes.
package settings

import (
	"context"
	"errors"
	"log/slog"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Entity names a config node by its path below /config, such as "topics" and "T", or "users" and "U/clients/C".
type Entity struct{ Kind, Name string }

// String returns the entity in the form of config change notifications.
func (e Entity) String() string { return e.Kind + "/" + e.Name }

func (e Entity) path() string { return coord.ConfigEntityPath(e.Kind, e.Name) }

// read adds the node to reads.
func (e Entity) read(reads *coord.Reads) *coord.Found[map[string]string] {
	return reads.Config(e.Kind, e.Name)
}

// changed returns the notification that makes all brokers read the entity.
func (e Entity) changed() coord.Op {
	return coord.CreateSequential(coord.ConfigChangePrefix, coord.EncodeConfigChange(e.String()))
}

// Topic returns the entity of a topic.
func Topic(name string) Entity { return Entity{coord.TopicConfigs, name} }

// Broker returns the entity of a broker. An empty id means the defaults of all brokers.
func Broker(id string) Entity {
	if id == "" {
		id = coord.DefaultEntity
	}
	return Entity{coord.BrokerConfigs, id}
}

// user returns the entity of a user.
func user(name string) Entity { return Entity{coord.UserConfigs, coord.SanitizeName(name)} }

// Manager reads and changes settings in the store. Its methods may block and are safe for concurrent use.
type Manager struct {
	Log      *slog.Logger
	Config   *config.Dynamic
	Store    coord.Store
	Recovery Recovery
	// HasRegistry reports whether the schema registry is on. It may be nil.
	HasRegistry func() bool
}

// alterEntity passes the present settings of a user, client id, address or group to change, and writes the result
// unless validateOnly is set. It retries if another writer changed the node meanwhile.
func (m *Manager) alterEntity(ctx context.Context, entity Entity, validateOnly bool,
	change func(current map[string]string) (map[string]string, cluster.APIError)) cluster.APIError {
	for try := 0; ; try++ {
		node, err := readOwnerNode(ctx, m.Store, entity)
		if err != nil {
			m.Log.Error("cannot change settings: the metadata store did not return the present ones", "entity", entity.String(), "err", err)
			return coord.APIError(err)
		}
		settings, e := change(node.settings)
		if e.Failed() || validateOnly {
			return e
		}
		group := &coord.AtomicGroup{Ops: node.writes(settings)}
		coord.WriteGroups(ctx, m.Store, []*coord.AtomicGroup{group})
		switch err := group.Err; {
		case err == nil:
			return cluster.APIError{}
		case (coord.IsConflict(err) || errors.Is(err, coord.ErrNotEmpty)) && try < coord.ConflictTriesMax:
		default:
			m.Log.Error("cannot write settings to the metadata store", "entity", entity.String(), "err", err)
			return coord.APIError(err)
		}
	}
}
