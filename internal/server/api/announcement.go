package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// announcementWait is how long a client's request waits for the first UpdateMetadata of a controller. It is shorter
// than the request timeout of every known client, and longer than a start usually takes.
const announcementWait = 5 * time.Second

// needsAnnouncement reports whether the answer depends on the controller's UpdateMetadata. Controllers and followers do
// not wait, because their requests bring the broker up to date.
func (a *servedAPI) needsAnnouncement(r *wire.Request) bool {
	switch req := r.Msg.(type) {
	case *kmsg.FetchRequest:
		return req.ReplicaID < 0 && req.ReplicaState.ID < 0 || !r.Conn.InterBroker()
	case *kmsg.ListOffsetsRequest:
		return req.ReplicaID < 0 || !r.Conn.InterBroker()
	case *kmsg.OffsetForLeaderEpochRequest:
		return req.ReplicaID < 0 || !r.Conn.InterBroker()
	case *wire.OwnRequest:
		return req.Path != klammapi.ReadinessPath && req.Path != klammapi.ClockPath
	}
	return !a.has(local)
}

// awaitAnnouncement waits on the connection's reader, so later requests of the connection stay in the network. If it
// returns false, it has closed the connection, and the client tries this or another broker.
func (h *Handlers) awaitAnnouncement(ctx context.Context, r *wire.Request) bool {
	defer r.Work().Pause()()
	if !h.d.Gate.Wait(ctx, announcementWait) {
		r.Close("this broker has no metadata from a controller yet; /readyz has the reason", nil)
		return false
	}
	return true
}

// namesLeaders reports whether a client finds leaders or coordinators by the response.
func namesLeaders(r *wire.Request) bool {
	key := kmsg.Key(r.Key)
	return key == kmsg.Metadata || key == kmsg.FindCoordinator || key == kmsg.DescribeTopicPartitions
}
