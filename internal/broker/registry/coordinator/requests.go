package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/connlimit"
	"klamm/internal/base/wait"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/registry"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

const (
	// waitMax is the time for which a request waits for a leader, or for the store. franz-go gives up after five
	// seconds, and would not show the reason.
	waitMax = 4 * time.Second
	// attemptMax limits the leader's work for a request, with the comparison of its schema.
	attemptMax = 15 * time.Second
	retryPause = 25 * time.Millisecond
)

// Client is the origin of a request.
type Client struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
	ID        string `json:"id,omitempty"` // the client id, or the name of an HTTP client's software
	// IsApplication is not set for klamm's tools and for browsers, which show their errors to a person.
	IsApplication bool `json:"application,omitempty"`
}

// call is a request on its way to the leader.
type call struct {
	Client Client `json:"client"`
	Method string `json:"method"`
	URI    string `json:"uri,omitempty"`
	// Subject and DryRun are set for the method undoMethod, whose body has the deletions.
	Subject string `json:"subject,omitempty"`
	DryRun  bool   `json:"dryRun,omitempty"`
	// Room and TakesPieces are those of registry.Caller.
	Room        int  `json:"room,omitempty"`
	TakesPieces bool `json:"takesPieces,omitempty"`
	body        []byte
}

// SmallResponse is the size up to which a response needs no Receiver.Reserve.
const SmallResponse = 16 << 10

// Receiver takes a large response.
type Receiver struct {
	// Reserve waits until the client has some more bytes of memory. The response is only built after that.
	Reserve func(bytes int) error
	// Piece takes the beginning of a successful response, in pieces. Do then returns the end of the body, or an error
	// that can no longer be sent. If it is nil, Do returns the whole body.
	Piece func(body []byte) error
}

// undoMethod is no method of HTTP, whose names have no space.
const undoMethod = "klamm undo"

// Do handles a request of the REST API.
func (c *Coordinator) Do(ctx context.Context, from Client, r klammapi.RegistryRequest, to Receiver) klammapi.RegistryResponse {
	switch {
	case len(r.Body) > registry.BodyMax:
		return registry.ResponseOf(registry.ErrBodyTooLarge)
	case r.Method == undoMethod, r.Method == usesMethod, r.Method == sureUsesMethod:
		r.Method = ""
	}
	q := call{Client: from, Method: r.Method, URI: r.URI, Room: SmallResponse, TakesPieces: to.Piece != nil, body: r.Body}
	for {
		resp, err := c.route(ctx, q)
		if needs, ok := errors.AsType[registry.NeedsRoom](err); ok {
			more := int(needs+needs/32) - q.Room // the registry may grow meanwhile
			q.Room, err = q.Room+more, to.Reserve(more)
		} else if err == nil && resp.Rest != "" {
			q.URI, err = resp.Rest, to.Piece(resp.Body)
		} else if err == nil {
			return resp
		}
		if err != nil {
			return registry.ResponseOf(err)
		}
	}
}

// Restore undoes deletions, see registry.State.Restore. Its error is a *klammapi.Refusal.
func (c *Coordinator) Restore(ctx context.Context, subject string, deletions []byte, dryRun bool) (registry.Restored, error) {
	var result registry.Restored
	if !c.o.IsOn() {
		return result, &klammapi.Refusal{Status: http.StatusUnprocessableEntity,
			Text: "the schema registry is off. Set schema.registry.listen, and repeat the command"}
	}
	resp, err := c.route(ctx, call{Method: undoMethod, Subject: subject, DryRun: dryRun, body: deletions})
	if err != nil {
		resp = registry.ResponseOf(err)
	}
	if resp.Status == http.StatusOK {
		return result, json.Unmarshal(resp.Body, &result)
	}
	var refused registry.Error
	_ = json.Unmarshal(resp.Body, &refused) // ResponseOf has encoded it
	return result, &klammapi.Refusal{Status: resp.Status, Text: refused.Message}
}

// route takes a call to the leader, and waits a while for one. It repeats a call with an uncertain outcome unless that
// is a deletion: a second one would fail, or delete the version before "latest".
func (c *Coordinator) route(ctx context.Context, q call) (klammapi.RegistryResponse, error) {
	for began := time.Now(); ; {
		resp, err := c.attempt(ctx, q)
		if _, isLarge := errors.AsType[registry.NeedsRoom](err); err == nil || isLarge {
			return resp, err
		}
		isFinal := errors.Is(err, errUncertain) && q.Method == http.MethodDelete
		if _, lasts := errors.AsType[lasting](err); lasts || isFinal || time.Since(began) >= waitMax || !wait.Sleep(ctx, retryPause) {
			return resp, err
		}
	}
}

func (c *Coordinator) attempt(ctx context.Context, q call) (klammapi.RegistryResponse, error) {
	p, exists := c.o.Topics.Image().Partition(partition)
	switch {
	case !exists:
		return klammapi.RegistryResponse{}, c.waitsFor(errNoLeader)
	case p.Leader == cluster.NoBroker:
		return klammapi.RegistryResponse{}, errNoLeader
	case p.Leader == c.o.Broker:
		return c.serve(ctx, q)
	}
	return c.forward(ctx, p.Leader, q)
}

// waitsFor wakes Run, which can end a wait. It returns Run's last problem, or else the given reason.
func (c *Coordinator) waitsFor(reason error) error {
	c.Wake()
	if problem := c.problem.Load(); problem != nil {
		return *problem
	}
	return reason
}

// forwarded is the leader's response, without the body.
type forwarded struct {
	Status int    `json:"status"`
	Undo   string `json:"undo,omitempty"`
	Rest   string `json:"rest,omitempty"`
	// Needs is the Room that the call needs, if it has less.
	Needs registry.NeedsRoom `json:"needs,omitempty"`
	// Waits is the reason if the call may be repeated. Uncertain says that it may have had its effect.
	Waits     string `json:"waits,omitempty"`
	Uncertain bool   `json:"uncertain,omitempty"`
}

func (c *Coordinator) forward(ctx context.Context, leader cluster.BrokerID, q call) (klammapi.RegistryResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptMax+time.Second)
	defer cancel()
	client := c.peers
	if q.Method == http.MethodDelete { // an idle connection may lead to a process that has ended
		client = c.o.Peers.NewClient()
		defer client.Close()
	}
	var head forwarded
	body, err := client.CallWithBatches(ctx, leader, klammapi.RegistryForwardPath, q, q.body, &head)
	switch {
	case peers.IsNotServed(err):
		return klammapi.RegistryResponse{}, c.waitsFor(fmt.Errorf("broker %d, which leads topic %s, has no registry", leader,
			cluster.SchemasTopic))
	case err != nil && !errors.Is(err, peers.ErrUnreachable) && q.Method == http.MethodDelete:
		return klammapi.RegistryResponse{}, fmt.Errorf("%w, because %w", errUncertain, err)
	case err != nil:
		return klammapi.RegistryResponse{}, err
	case head.Needs > 0:
		return klammapi.RegistryResponse{}, head.Needs
	case head.Waits != "":
		return klammapi.RegistryResponse{}, remoteError{head}
	}
	return klammapi.RegistryResponse{Status: head.Status, Body: body, Undo: head.Undo, Rest: head.Rest}, nil
}

// remoteError is the error of serve on another broker.
type remoteError struct{ forwarded }

// Error returns its text.
func (e remoteError) Error() string { return e.Waits }

// Is keeps errUncertain.
func (e remoteError) Is(target error) bool { return e.Uncertain && target == errUncertain }

// ServeForwarded is the other end of forward.
func (c *Coordinator) ServeForwarded(ctx context.Context, body []byte) ([]byte, error) {
	return peers.ServeWithBatches(ctx, body, func(ctx context.Context, q call, body []byte) (forwarded, []byte, error) {
		q.body = body
		resp, err := c.serve(ctx, q)
		if _, lasts := errors.AsType[lasting](err); lasts {
			resp, err = registry.ResponseOf(err), nil
		}
		if needs, ok := errors.AsType[registry.NeedsRoom](err); ok {
			return forwarded{Needs: needs}, nil, nil
		}
		if err != nil {
			return forwarded{Waits: err.Error(), Uncertain: errors.Is(err, errUncertain)}, nil, nil
		}
		return forwarded{Status: resp.Status, Undo: resp.Undo, Rest: resp.Rest}, resp.Body, nil
	})
}

// serve handles a call as the leader. An error means that the call should be repeated, here or at the next leader.
func (c *Coordinator) serve(ctx context.Context, q call) (klammapi.RegistryResponse, error) {
	resp, err := c.respond(ctx, q)
	if err == nil {
		c.o.Decided(q.Client, klammapi.RegistryRequest{Method: q.Method, URI: q.URI}, resp)
	}
	return resp, err
}

func (c *Coordinator) respond(ctx context.Context, q call) (klammapi.RegistryResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptMax)
	defer cancel()
	v, err := c.follow(ctx, false)
	if err != nil {
		return klammapi.RegistryResponse{}, c.waitsFor(err)
	}
	if v.unsupported != nil {
		return klammapi.RegistryResponse{}, v.unsupported
	}
	out := c.decide(ctx, v, q)
	switch {
	case out.Needs > 0:
		return klammapi.RegistryResponse{}, registry.NeedsRoom(out.Needs)
	case out.LacksID:
		return out.Response, c.confirmTerm(ctx, v.term)
	case out.Change == nil:
		return out.Response, nil
	case q.DryRun:
		_, resp := out.Change.Complete(0)
		return resp, nil
	case !c.owns.Load():
		return klammapi.RegistryResponse{}, c.waitsFor(errLoading)
	}
	resp, err := c.write(ctx, q, v, out)
	if _, isRefusal := errors.AsType[*registry.Error](err); isRefusal {
		return registry.ResponseOf(err), nil
	}
	return resp, err
}

// decide passes a call to the core, and notes a refusal by the ACLs.
func (c *Coordinator) decide(ctx context.Context, v *view, q call) registry.Outcome {
	switch q.Method {
	case undoMethod:
		return v.state.Restore(q.Subject, q.body)
	case usesMethod, sureUsesMethod:
		return c.decideUses(ctx, v, q)
	}
	out := v.state.Handle(ctx, klammapi.RegistryRequest{Method: q.Method, URI: q.URI, Body: q.body}, c.callerOf(ctx, q))
	if d := out.Denied; d != nil {
		change := q.Client.change(d.Subject, d.What)
		change.Refused = d.Error()
		c.o.Audit(change)
	}
	return out
}

// write makes the change that was decided on a view. It decides again if other changes have come first.
func (c *Coordinator) write(ctx context.Context, q call, decidedOn *view, out registry.Outcome) (klammapi.RegistryResponse, error) {
	var none klammapi.RegistryResponse
	if !c.writing.Take(ctx, q.Client.Name()) {
		return none, errors.New("it is busy with other changes")
	}
	defer c.writing.Give()
	v, err := c.settle(ctx)
	if err != nil {
		return none, err
	}
	if v.state != decidedOn.state {
		if out = c.decide(ctx, v, q); out.Change == nil {
			return out.Response, nil
		}
	}
	change := out.Change
	if change.Grows && !c.o.Memory.Admits(q.Client.Name(), budget.Schemas, false) {
		return none, registry.Errorf(registry.NotPermitted, "Broker %d has reached klamm.state.memory.max. Delete unused "+
			"subjects permanently, or raise it. See: klamm doctor", c.o.Broker)
	}
	if change.Deletion == nil { // that may use the space below the floor, like a transaction marker
		if full, ok := errors.AsType[*commitlog.Error](c.o.Replicas.CheckRoom(partition, v.term.log)); ok {
			return none, registry.Errorf(http.StatusServiceUnavailable, "The schema registry cannot store this. %s", full.Message)
		}
	}
	id, undo, err := c.prepare(ctx, q.Client, v, change)
	if err != nil {
		return none, err
	}
	records, resp := change.Complete(id)
	resp.Undo = undo
	err = c.commit(ctx, v, records)
	if change.What != "" && (err == nil || errors.Is(err, errUncertain)) { // an undo has its own line
		c.o.Audit(q.Client.audited(change, undo, err))
	}
	return resp, err
}

// prepare writes to the store what must be there before the records: the id of a schema, or the entry of an undo.
func (c *Coordinator) prepare(ctx context.Context, from Client, v *view, change *registry.Change) (id int32, undo string, err error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	switch highest := v.state.Stats().HighestID; {
	case change.NeedsID:
		id, err = c.reserve(ctx, highest, 1)
	case change.ID > highest:
		_, err = c.reserve(ctx, change.ID, 0)
	case change.Deletion != nil:
		if undo, err = c.o.BeforeDeletion(ctx, from, change); err != nil {
			err = fmt.Errorf("the undo entry for the deletion cannot be written to the metadata store: %w", err)
		}
	}
	return id, undo, err
}

// Name returns the name under which the client shares memory and turns with others, as wire.Conn.Client does.
func (from Client) Name() string {
	if from.Principal == cluster.AnonymousPrincipal {
		return connlimit.Network(from.Host)
	}
	return from.Principal
}

func (from Client) change(subject, what string) klammapi.Change {
	change := klammapi.Change{At: time.Now(), By: from.Principal, From: from.Host, Client: from.ID, What: what}
	if topic := registry.TopicOf(subject); topic != subject {
		change.Topic = topic
	}
	return change
}

// audited returns the line of the audit log for a change. err is nil, or says that the outcome is uncertain.
func (from Client) audited(c *registry.Change, undo string, err error) klammapi.Change {
	change := from.change(c.Subject, c.What)
	if err != nil {
		change.What += " (the outcome is unknown)"
	}
	if change.UndoID = undo; undo != "" {
		change.Undo = klammapi.UndoApplyCommand(undo)
	}
	return change
}
