package etcdmember

import (
	"go.uber.org/zap/zapcore"
)

// The others reject the connections of a removed member at once, so it can stop before it has read of its removal.

// toldOfRemoval is what etcd logs when it stops for that reason. It reports the reason in no other way.
const toldOfRemoval = "data-dir used by this member must be removed"

// noteRemoval is a hook of etcd's logger.
func (g *groupMember) noteRemoval(e zapcore.Entry) error {
	if e.Message == toldOfRemoval {
		g.rejected.Store(true)
	}
	return nil
}

// wasRemoved reports whether this member has stopped because it was removed. It asks nobody, because the others may
// have no quorum. The data stays until a quorum confirms the removal; see keepIfListed.
func (e *Engine) wasRemoved() bool { return e.group.rejected.Load() || e.server.IsIDRemoved(e.id()) }
