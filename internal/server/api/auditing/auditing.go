// Package auditing describes for the audit what a request changes, and how to undo it. That covers each request that
// changes something for other clients, also a refused one. It does not cover records, offset commits of group members,
// and requests between brokers.
package auditing

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
	"klamm/internal/security/acl"
	"klamm/internal/security/token"
)

// Item is one requested change, with its outcome.
type Item struct {
	What, Topic, Undo string
	Code              int16
	Refused           string // the reason, if no code stands for it
	Shows             klammapi.Shown
	Group             string // for ShowsOffsets
	Routine           bool
	// Target is where the undo entry of the change is, if it can have one.
	Target  *undo.Target
	Outcome undo.Outcome
}

// Describe is called before a request is handled, so that it can read the former state. It returns a function that
// lists the changes once the answer is known, or nil if there are none.
type Describe func(b *Broker, r *wire.Request) func(answer wire.Response) []Item

// Broker has the parts that know the former state.
type Broker struct {
	ID       cluster.BrokerID
	Cache    *metadata.Cache
	Config   *config.Dynamic
	Store    coord.Store
	Settings *settings.Manager
	Tokens   *token.Manager // may be nil
	AskGroup func(client string, r group.Request, done func(result any))
	// Allows checks a permission, without a line in the log.
	Allows            func(r *wire.Request, op acl.Operation, t acl.ResourceType, name string) bool
	IsFromCoordinator func(*wire.Request) bool
	QuotaOwner        func([]kmsg.AlterClientQuotasRequestEntryEntity) (settings.QuotaOwner, cluster.APIError)
}
