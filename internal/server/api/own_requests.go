package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// OwnRequests serves klamm's own requests.
type OwnRequests interface {
	// Workers says where a request runs. It only names those of the brokers if fromBroker is set.
	Workers(path string, fromBroker bool) klammapi.Workers
	// Answer returns an HTTP status and a body.
	Answer(context.Context, klammapi.Call) (status int, body []byte)
}

// addOwn enters klamm's own requests. Few of them change something, so their writes are counted but not delayed.
func (h *Handlers) addOwn() {
	onWorker := h.onWorker(h.handleOwn)
	h.add(servedAPI{key: kmsg.Key(wire.KeyOwn), effect: hasNone, handle: func(ctx context.Context, r *wire.Request) {
		path := r.Msg.(*wire.OwnRequest).Path
		if path == actForPath {
			h.handleActFor(r)
			return
		}
		switch h.d.Own.Workers(path, r.Conn.FromBroker()) {
		case klammapi.BackupWorkers:
			h.handleBroker(h.backupLanes, r)
		case klammapi.MergeWorkers:
			h.handleBroker(h.mergeLanes, r)
		case klammapi.SearchWorkers:
			h.handleSearch(ctx, r)
		case klammapi.RegistryWorkers:
			defer r.Work().Pause()() // the registry limits its own work
			h.answerOwn(ctx, r, registryBodyMax, registryBodyCost, func(bytes int) error {
				_, err := r.Work().Wait(bytes)
				return err
			})
		case klammapi.RegistryLeaderWorkers:
			defer r.Work().Pause()()
			h.answerOwnOfBroker(ctx, r)
		default:
			onWorker(ctx, r)
		}
	}})
	h.d.Table.ServeOwn()
}

// ownBodyCost is the most memory that a byte of JSON takes while it is decoded, as in a list of empty objects.
const ownBodyCost = 32

// handleOwn serves klamm's own requests, version 0. The answer has the topics that the client may DESCRIBE.
func (h *Handlers) handleOwn(ctx context.Context, r *wire.Request) {
	h.answerOwn(ctx, r, klammapi.BodyMax, ownBodyCost, r.Work().Take)
}

// answerOwn is handleOwn with the limit and the cost of the body. take reserves memory. It only waits for that if the
// request has a goroutine of its own, because a worker would delay the requests of other clients.
func (h *Handlers) answerOwn(ctx context.Context, r *wire.Request, bodyMax, bodyCost int, take func(bytes int) error) {
	req := r.Msg.(*wire.OwnRequest)
	if len(req.Body) > bodyMax {
		refuseOwn(r, http.StatusRequestEntityTooLarge, fmt.Sprintf(
			"the request has %d bytes, and a broker takes at most %d MiB: ask for less at once", len(req.Body), bodyMax>>20))
		return
	}
	if err := take(bodyCost * len(req.Body)); errors.Is(err, budget.ErrTooMuch) {
		refuseOwn(r, http.StatusRequestEntityTooLarge, err.Error()+": raise that setting")
		return
	} else if err != nil {
		refuseOwn(r, http.StatusServiceUnavailable, err.Error()+": try again")
		return
	}
	reserved := 0
	reserve := func(bytes int) error {
		n, err := r.Work().Wait(bytes)
		if err == nil {
			reserved += n
		}
		return err
	}
	isBroker := r.Conn.FromBroker() // it reads all names in the store, and filters them for its own client
	status, json := h.d.Own.Answer(ctx, klammapi.Call{
		Path: req.Path, Body: req.Body, Principal: r.Conn.Principal(), Client: r.Conn.RemoteHost(), ClientID: r.ClientID,
		Listener:        r.Conn.Listener(),
		Reserve:         reserve,
		SeesCluster:     h.allowedQuietly(r, acl.Describe, acl.Cluster, acl.ClusterName),
		SeesChange:      func(c *klammapi.Change) bool { return h.seesChange(r, c) },
		Sees:            func(topic string) bool { return isBroker || h.allowedQuietly(r, acl.Describe, acl.Topic, topic) },
		SeesGroup:       func(group string) bool { return h.allowedQuietly(r, acl.Describe, acl.Group, group) },
		SeesTransaction: func(id string) bool { return h.allowedQuietly(r, acl.Describe, acl.TransactionalID, id) },
		Deletes:         func(topic string) bool { return h.allowed(r, acl.Delete, acl.Topic, topic) },
		Alters:          func() bool { return h.allowedOnCluster(r, acl.Alter) },
		Allows: func(op kmsg.ACLOperation, t kmsg.ACLResourceType, name string) bool {
			return h.allowedQuietly(r, acl.Operation(op), acl.ResourceType(t), name)
		},
	})
	if err := take(max(len(json)-reserved, 0)); err != nil {
		refuseOwn(r, http.StatusServiceUnavailable, err.Error())
		return
	}
	r.Respond(&wire.OwnResponse{Status: int16(status), Body: json}, 0)
}

func refuseOwn(r *wire.Request, status int, reason string) {
	status, body := klammapi.Answer(nil, &klammapi.Refusal{Status: status, Text: reason})
	r.Respond(&wire.OwnResponse{Status: int16(status), Body: body}, 0)
}

// searchWorkers limits the memory and the disk reads of searches.
const searchWorkers = 1

// handleSearch serves a request that may read a whole topic. It has no time limit, and ends with its connection.
func (h *Handlers) handleSearch(conn context.Context, r *wire.Request) {
	run := r.Work().Queue()
	h.searchLanes.submit(r, func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(conn, cancel)()
		run(func() { h.handleOwn(ctx, r) })
	})
}

// handleBroker serves a request between brokers. Neither the limits of clients nor ACLs apply to it.
func (h *Handlers) handleBroker(workers *lanes, r *wire.Request) {
	workers.submit(r, func(ctx context.Context) { h.answerOwnOfBroker(ctx, r) })
}

func (h *Handlers) answerOwnOfBroker(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*wire.OwnRequest)
	status, body := h.d.Own.Answer(ctx, klammapi.Call{Path: req.Path, Body: req.Body, FromBroker: true})
	r.Respond(&wire.OwnResponse{Status: int16(status), Body: body}, 0)
}

// The body for the schema registry is mostly one string, in base64.
const registryBodyMax, registryBodyCost = klammapi.RegistryBodyMax * 3 / 2, 8

// seesChange reports whether a client may see a change of the audit: with DESCRIBE on the cluster all changes, and
// otherwise those of topics if it could also read the changed data with other requests.
func (h *Handlers) seesChange(r *wire.Request, c *klammapi.Change) bool {
	switch {
	case h.allowedQuietly(r, acl.Describe, acl.Cluster, acl.ClusterName):
		return true
	case c.Topic == "" || c.Shows == klammapi.ShowsRules || !h.allowedQuietly(r, acl.Describe, acl.Topic, c.Topic):
		return false
	case c.Shows == klammapi.ShowsSettings:
		return h.allowedQuietly(r, acl.DescribeConfigs, acl.Topic, c.Topic)
	case c.Shows == klammapi.ShowsOffsets:
		return h.allowedQuietly(r, acl.Describe, acl.Group, c.Group)
	}
	return true
}
