package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/streams"
	"klamm/internal/broker/topics"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/api/auditing"
)

// The internal topics of a streams group are created with the rights, the quota and the name of the client whose
// heartbeat got the errand. As with an auto-created topic, the coordinator's broker writes to the store itself.

// runErrand does the errand of a heartbeat on a worker, reports to the group, and responds.
func (h *Handlers) runErrand(ctx context.Context, r *wire.Request, res *streams.HeartbeatResult) {
	req := r.Msg.(*kmsg.StreamsGroupHeartbeatRequest)
	mutations := h.mutationQuota(r, 0)
	report := streams.Report{Group: req.Group, Errand: res.Errand}
	if res.Errand.LookFor != nil {
		report.InTrash, report.IsUnsettled = h.lookInTrash(ctx, res.Errand.LookFor)
	} else {
		report.Failure = h.createForGroup(ctx, r, res.Errand.Create, mutations)
	}
	for i, s := range res.Statuses {
		res.Statuses[i] = s.With(report.Failure)
	}
	askGroup(h.d.Groups, r.Conn.Client(), report, func(group.ErrorResult) { // without it, the group repeats the errand
		r.Respond(streamsHeartbeatAnswer(req, res), mutations.Throttle(time.Now()))
	})
}

// lookInTrash returns the topics that wait for an undo, unless that is not known yet.
func (h *Handlers) lookInTrash(ctx context.Context, all []streams.Doubted) (names []string, isUnsettled bool) {
	ids, former := map[string]cluster.TopicID{}, map[string]cluster.TopicID{}
	for _, t := range all {
		ids[t.Name], former[t.Name] = t.Present, t.Former
	}
	names, err := h.topics.AwaitingUndo(ctx, ids, former)
	if err != nil && !errors.Is(err, topics.ErrUnsettled) {
		h.d.Log.Warn("a streams group has no tasks, because the metadata store does not tell whether its topics are "+
			"in the trash", "err", err)
	}
	return names, err != nil
}

// createForGroup creates internal topics. It returns why some were refused, or "".
func (h *Handlers) createForGroup(ctx context.Context, r *wire.Request, wanted []streams.InternalTopic, m *quota.Mutation) string {
	mayCreate := h.allowedQuietly(r, acl.Create, acl.Cluster, acl.ClusterName)
	items := each(wanted, func(t streams.InternalTopic) *topics.Creation {
		c := &topics.Creation{Author: auditing.AuthorOf(r), NewTopic: topics.NewTopic{Name: t.Name, Partitions: t.Partitions,
			ReplicationFactor: cmp.Or(t.ReplicationFactor, -1)}}
		for _, s := range t.Settings {
			c.Settings = append(c.Settings, topics.Setting{Name: s.Key, Value: &s.Value})
		}
		if !mayCreate && !h.allowed(r, acl.Create, acl.Topic, t.Name) {
			c.Err = topicDenied
		}
		return c
	})
	h.topics.CreateNew(ctx, items, charging(m))
	var denied, failed []string
	for _, c := range items {
		switch c.Err.Code {
		case cluster.None, cluster.TopicAlreadyExists: // or its deletion has yet to end
		case cluster.TopicAuthorizationFailed:
			denied = append(denied, c.Name)
		default:
			failed = append(failed, fmt.Sprintf("%s (%s)", c.Name, cmp.Or(c.Err.Message, c.Err.Code.String())))
		}
		if h.d.Audit != nil {
			h.auditChange(r, auditing.Item{What: "create topic " + c.Name + " for a streams group", Topic: c.Name,
				Undo: auditing.UndoOfCreation(c.Name), Code: int16(c.Err.Code)})
		}
	}
	switch {
	case denied != nil:
		return "Unauthorized to CREATE on topics " + strings.Join(denied, ", ") + "."
	case failed != nil:
		return "Creation failed: " + strings.Join(failed, ", ") + "."
	}
	return ""
}
