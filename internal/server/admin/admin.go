// Package admin answers klamm's own requests. They read what only a broker knows, and make changes for which Kafka's
// protocol has no request. They arrive over Kafka's protocol and at the web address; one table serves both.
package admin

import (
	"context"
	"log/slog"
	"sync/atomic"

	"klamm/internal/base/budget"
	"klamm/internal/base/quota"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/broker/budgets"
	"klamm/internal/broker/group"
	"klamm/internal/broker/lag"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/bucket"
	"klamm/internal/recovery/lostend"
	"klamm/internal/recovery/merge"
	"klamm/internal/recovery/restore"
	"klamm/internal/recovery/trash"
	"klamm/internal/recovery/undo"
	"klamm/internal/security/authorizer"
	"klamm/internal/server/audit"
	"klamm/internal/server/clients"
	"klamm/internal/storage/commitlog"
)

// Options has the parts of the broker about which a Server answers.
type Options struct {
	Log          *slog.Logger
	Broker       Broker
	Coordination Coordination
	Config       *config.Dynamic
	Memory       *budget.Budget // of all clients
	Store        coord.Store
	Peers        peers.Network
	Topics       *metadata.Cache
	Logs         *commitlog.Manager
	Volumes      *volume.Set
	Replicas     *replica.Manager
	Budgets      *budgets.Budgets
	Trash        *trash.Trash
	Merges       *merge.Service
	Losses       *lostend.Register
	LostEnds     *lostend.Reconciler
	Undo         *undo.Service
	Registry     *coordinator.Coordinator
	Bucket       *bucket.Service    // nil without a bucket
	Downloads    *restore.Downloads // likewise
	Restorer     *restore.Restorer  // likewise
	Filler       *restore.Filler    // likewise
	Controller   *driver.Driver
	Presence     *lifecycle.Presence
	Leftovers    *lifecycle.Leftovers
	Audit        *audit.Audit
	History      *History
	Trends       *lag.History
	Notes        LogNotes
	Rules        *authorizer.Authorizer // nil without access rules
	Quotas       *quota.Clients
	Clients      *clients.Registry

	Throttle    func() int64                       // of replicas, in bytes a second; 0 for none
	Held        func() (unknown, earlier []string) // see settings.Follower.Held
	Comparison  func() klammapi.Comparison
	Security    func() klammapi.Security
	NewGroups   func() *klammapi.NewGroups
	Connections func() []*wire.Conn
	Writers     func(topic string) []klammapi.Writer
	Deliveries  func(group, topic string) []klammapi.PartitionDeliveries
	AskGroup    func(client string, r group.Request, done func(any))
	Limits      func() []klammapi.Limit

	Coordinators   map[string]Coordinator // by their topics
	LacksOfBrokers func() []klammapi.LackOfBrokers
}

// Coordination describes the metadata store.
type Coordination struct {
	Name   func() string
	Moves  Moves
	Status func() klammapi.StoreStatus
	// Voters asks the members that vote whether they run. It returns none unless one runs in this process.
	Voters func(context.Context) klammapi.Voters
	// Members asks the members of etcd.cluster for their state. It returns none if that setting is empty.
	Members func(context.Context) ([]klammapi.EtcdMember, error)
	// RemoveMember removes the member of a broker, by its id.
	RemoveMember func(ctx context.Context, broker string) error
	// Join begins to start a member in this broker, and Joining returns the state of that.
	Join    func(klammapi.Succession) error
	Joining func() klammapi.Joining
}

// Server answers klamm's own requests. It is safe for concurrent use.
type Server struct {
	Options
	examiner  *examiner
	settings  atomic.Pointer[ownSettings]
	groups    trashedGroups
	counted   atomic.Pointer[countedImage]
	trashTurn *wait.Turns
	voters    recentVoters
	caughtUp  atomic.Bool
	rates     rates
}

// New returns a Server.
func New(o Options) *Server {
	s := &Server{Options: o, trashTurn: wait.NewTurns(1)}
	s.examiner = &examiner{server: s, status: s.ownStatus, standing: s.ownStanding, silent: s.silentBrokers, groups: o.Trends.Behind, held: s.heldTopics,
		clients: s.failingClients}
	return s
}
