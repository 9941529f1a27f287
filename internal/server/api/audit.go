package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/topics"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
	"klamm/internal/server/api/auditing"
)

// audited returns a handler that also reports the changes of its requests.
func (h *Handlers) audited(describe auditing.Describe, handle handler) handler {
	if h.d.Audit == nil || describe == nil {
		return handle
	}
	return func(ctx context.Context, r *wire.Request) {
		if list := describe(h.audit, r); list != nil {
			request := undoRequest(r)
			ctx = undo.WithRequest(ctx, request)
			r.OnAnswer = func(answer wire.Response) {
				for i, item := range list(answer) {
					if item.Target != nil {
						item.Outcome = request.Outcome(*item.Target)
					}
					item.Routine = item.Routine || item.Outcome.Routine || item.Outcome.ID != "" && i >= linesKept
					h.auditChange(r, item)
				}
			}
		}
		handle(ctx, r)
	}
}

// linesKept is the number of lines of one request that are not routine, if undo entries have all its changes.
const linesKept = 20

func (h *Handlers) auditChange(r *wire.Request, item auditing.Item) {
	c := klammapi.Change{At: r.Received, By: r.Conn.Principal(), From: r.Conn.RemoteHost(), Client: r.ClientID, What: item.What, Topic: item.Topic, Undo: item.Undo,
		Shows: item.Shows, Group: item.Group, Refused: item.Refused, Routine: item.Routine}
	switch code := cluster.ErrorCode(item.Code); code {
	case cluster.None, cluster.RequestTimedOut: // the change continues after a timeout
		if item.Outcome.Silent {
			return
		}
		// The former setting alone brings no record back.
		if c.UndoID = item.Outcome.ID; c.UndoID != "" && (c.Undo == "" || c.Shows == klammapi.ShowsSettings) {
			c.Undo = undo.Command(c.UndoID)
		}
		if id := h.audit.Cache.Image().TopicID(c.Topic); !id.IsZero() {
			c.TopicID = id.String()
		}
	case cluster.TopicAuthorizationFailed, cluster.GroupAuthorizationFailed, cluster.ClusterAuthorizationFailed,
		cluster.DelegationTokenAuthorizationFailed, cluster.TransactionalIDAuthorizationFailed:
		c.Refused, c.Undo = "the ACLs do not allow it", ""
	case cluster.PolicyViolation:
		if c.Refused, c.Undo = "a rule, a limit or a setting does not allow it", ""; r.Key == kmsg.DeleteTopics.Int16() {
			c.Refused = "the topic is protected"
		}
	case cluster.DelegationTokenOwnerMismatch:
		c.Refused = "only the owner and the renewers of the token may do that"
	case cluster.TopicDeletionDisabled:
		c.Refused, c.Undo = "delete.topic.enable is false", ""
	default:
		return // the client made a mistake, or asked the wrong broker
	}
	h.d.Audit(c)
}

func (h *Handlers) auditAutoCreation(client topics.Client, topic string) {
	if h.d.Audit != nil {
		h.d.Audit(klammapi.Change{At: time.Now(), By: client.Principal, From: client.Remote, Client: client.ID, What: "create topic " + topic + " automatically",
			Topic: topic, Undo: auditing.UndoOfCreation(topic)})
	}
}
