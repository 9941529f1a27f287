package coordinator

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

func (c *Coordinator) shareKind() group.NewKind {
	return share.New(share.Config{MaxSize: c.o.Config.Broker().ShareGroups.MaxSize, Timing: func(id string) share.Timing {
		g := c.o.Config.Group(id)
		return share.Timing{SessionTimeoutMs: g.ShareSessionTimeout.Milliseconds(), HeartbeatIntervalMs: g.ShareHeartbeatInterval.Milliseconds()}
	}})
}

// callShareState carries out an effect of share groups, and posts its result.
func (s *groups) callShareState(e group.Effect) {
	post := func(r share.Returned) { s.Post(func() { s.step(r) }) }
	switch client := s.c.o.ShareState; e := e.(type) {
	case share.InitializeState:
		client.Initialize(e.Group, e.StateEpoch, e.Starts, func(errs []cluster.ErrorCode) { post(share.Returned{Call: e.Call, Errs: errs}) })
	case share.DeleteState:
		client.Delete(e.Group, e.Partitions, func(errs []cluster.ErrorCode) { post(share.Returned{Call: e.Call, Errs: errs}) })
	case share.DescribeState:
		client.Describe(e.Group, e.Partitions, func(p []state.Progress) { post(share.Returned{Call: e.Call, Progress: p}) })
	}
}
