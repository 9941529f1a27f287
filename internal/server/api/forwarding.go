package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// A broker forwards the requests that only the controller can serve, as in Kafka 4. For each connection of a client it
// opens one to the controller, and first says whose it is. The controller then treats it as that client's own. So ACLs,
// quotas, limits and the audit need not know of forwarding.

// actForPath is the path of the request of klamm's own that names the client. Its body is a wire.Origin.
const actForPath = "/act-for"

// ControllerLink sends requests to the active controller, on a connection of its own.
type ControllerLink interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	Close() error
}

// LinkOptions configure a ControllerLink.
type LinkOptions struct {
	ClientID string
	Timeout  time.Duration // of a request
	// Greet is called with each new connection, or with the reason why there is none. Requests return its error.
	Greet func(context.Context, *wire.ClientConn, error) error
}

// errNotForwarded means that the controller has not seen a request.
var errNotForwarded = errors.New("cannot forward to the controller")

// forwarding returns a handler that passes requests on if another broker is the controller. If that cannot be reached,
// handle responds with NOT_CONTROLLER. It waits on the connection's reader, which keeps the order of the requests.
func (h *Handlers) forwarding(handle handler) handler {
	return func(ctx context.Context, r *wire.Request) {
		to := h.d.Cache.Image().Controller()
		isElsewhere := !h.d.Controller.IsActive() && to != h.d.BrokerID && to != cluster.NoBroker
		if !isElsewhere || r.Conn.IsForwarded() || !h.d.LikeKafka4() {
			handle(ctx, r)
			return
		}
		if !r.AwaitEarlier(func(earlier, _ int16) bool { return h.served[earlier].effect != hasNone }) {
			r.Close("connection ended while its request waited", nil)
			return
		}
		resume := r.Work().Pause()
		resp, err := h.linkOf(ctx, r).Request(ctx, r.Msg)
		resume()
		switch {
		case errors.Is(err, errNotForwarded):
			h.d.Log.Debug("responding with NOT_CONTROLLER", "api", wire.APIName(r.Key), "err", err)
			handle(ctx, r)
		case err != nil: // no error code says that the change may have happened
			r.Close("the controller has not responded to a forwarded request", err)
		default:
			r.Respond(resp, 0) // the controller has set the throttle time, and enforces it
		}
	}
}

// linkOf returns the link of a request's connection. It ends with that connection, whose context ctx is.
func (h *Handlers) linkOf(ctx context.Context, r *wire.Request) ControllerLink {
	conn := r.Conn
	if link, ok := h.links.Load(conn); ok {
		return link.(ControllerLink)
	}
	link := h.d.NewLink(LinkOptions{ClientID: r.ClientID, Timeout: timeoutMax + storeTimeout,
		Greet: func(ctx context.Context, to *wire.ClientConn, err error) error {
			if err == nil {
				err = nameOrigin(ctx, to, conn.Origin())
			}
			if err != nil {
				return fmt.Errorf("%w: %w", errNotForwarded, err)
			}
			return nil
		}})
	h.links.Store(conn, link)
	context.AfterFunc(ctx, func() {
		h.links.Delete(conn)
		_ = link.Close() // nobody waits for a response
	})
	return link
}

func nameOrigin(ctx context.Context, to *wire.ClientConn, o wire.Origin) error {
	body, err := json.Marshal(o)
	if err != nil {
		return err
	}
	resp, err := to.Request(ctx, &wire.OwnRequest{Path: actForPath, Body: body})
	if err == nil && resp.(*wire.OwnResponse).Status != http.StatusOK {
		err = fmt.Errorf("it responds %s", resp.(*wire.OwnResponse).Body)
	}
	return err
}

// handleActFor serves the request of nameOrigin. It needs a broker's listener, its proof and CLUSTER_ACTION.
func (h *Handlers) handleActFor(r *wire.Request) {
	var o wire.Origin
	isBroker := h.senders.HasBrokerRights(r) && r.Conn.FromBroker()
	if !isBroker || json.Unmarshal(r.Msg.(*wire.OwnRequest).Body, &o) != nil {
		r.Respond(&wire.OwnResponse{Status: http.StatusForbidden, Body: []byte(`{"error":"only brokers forward requests"}`)}, 0)
		return
	}
	r.Conn.ActFor(o)
	r.Respond(&wire.OwnResponse{Status: http.StatusOK}, 0)
}
