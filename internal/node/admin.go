package node

import (
	"context"
	"net"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/server/admin"
)

func (b *service) adminOptions() admin.Options {
	c := b.cfg
	self := admin.Broker{ID: c.ID, Epoch: b.registration.Epoch, Registered: b.registration.Alive, ClusterID: b.clusterID, Version: b.opts.Version, Started: b.started,
		Web: b.webAdvertised(), ConsoleURL: b.consoleURL(), ConsoleOff: b.cfg.WebSite.Console == "off",
		RegistryURL: b.advertisedRegistry,
		APIs:        func() []wire.API { return b.table.Offered(true, b.wireFeatures()) }}
	for _, l := range b.bound {
		self.Listeners = append(self.Listeners, admin.Listener{Name: l.name, Protocol: l.protocol, Bound: l.net.Addr().String(), Advertised: l.advertised.Addr()})
	}
	return admin.Options{
		Broker: self,
		Coordination: admin.Coordination{
			Name:   b.storeName,
			Moves:  moves{b.stores.Agent, b.state},
			Status: b.stores.Status,
			Voters: b.voters,
			Members: func(ctx context.Context) ([]klammapi.EtcdMember, error) {
				return b.coordination().Roster.Members(ctx)
			},
			RemoveMember: func(ctx context.Context, broker string) error {
				return b.coordination().Roster.Remove(ctx, broker)
			},
			Join: func(s klammapi.Succession) error { return b.coordination().Roster.Join(c.ID, s) },
			Joining: func() klammapi.Joining {
				state := b.coordination().Roster.Joining()
				state.Host, _, _ = net.SplitHostPort(b.interBrokerAddress())
				return state
			},
		},
		Log:        b.log,
		Config:     b.dynamic,
		Memory:     b.memory,
		Store:      b.store,
		Peers:      b.network(),
		Topics:     b.cache,
		Logs:       b.logs,
		Volumes:    b.volumes,
		Replicas:   b.replicas,
		Budgets:    b.budgets,
		Trash:      b.trash,
		Losses:     b.losses,
		LostEnds:   b.lostEnds,
		Merges:     b.merges,
		Bucket:     b.backup,
		Downloads:  b.downloads,
		Restorer:   b.restorer,
		Filler:     b.filler,
		Undo:       b.undo,
		Registry:   b.registry,
		Controller: b.driver,
		Presence:   b.presence,
		Leftovers:  b.leftovers,
		Audit:      b.audit,
		History:    b.history,
		Trends:     b.trends,
		Notes: admin.LogNotes{Broker: c.ID, Logs: b.logs, Topics: b.cache, Strays: b.replicas.StrayReplicas, OlderStore: b.storeWitness.WasOlder,
			Transactions: b.replicas.OpenTransactions, TimeoutMax: c.TransactionMaxTimeout},
		Rules:       b.access.rules,
		Clients:     b.clients,
		Quotas:      b.quotas.clients,
		Throttle:    b.quotas.replicas,
		Comparison:  b.peers.Report,
		Security:    b.access.status,
		NewGroups:   b.newGroups,
		Held:        b.heldTopics,
		Connections: func() []*wire.Conn { return b.server.Connections() },
		AskGroup:    b.groups.Ask,
		Deliveries:  b.shares.Deliveries,
		Writers:     func(topic string) []klammapi.Writer { return b.handlers.Writers(topic) },
		Limits:      func() []klammapi.Limit { return b.limits.now() },

		Coordinators: map[string]admin.Coordinator{cluster.GroupOffsetsTopic: b.groups,
			cluster.TransactionStateTopic: b.txns, cluster.ShareStateTopic: b.shareCoordinator},
		LacksOfBrokers: func() []klammapi.LackOfBrokers { return b.handlers.LacksOfBrokers() },
	}
}
