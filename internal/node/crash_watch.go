package node

import (
	"context"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/protocol/cluster"
)

// watchCrashes starts the detection of crashed peers. It begins with the registration and ends after the request
// server, so the broker answers suspicions whenever its ports may refuse connections.
func (b *member) watchCrashes() {
	if !b.cfg.BrokerCrashDetection {
		return
	}
	watch := lifecycle.CrashWatch{Registration: b.registration, Dial: b.dialer(b.cfg.InterBrokerListener), Crashed: b.peerCrashed}
	b.parts.start("answers to suspicions", watch.Answer)
	b.parts.start("crashes of peers", watch.Run)
}

func (b *state) peerCrashed(ctx context.Context, id cluster.BrokerID) {
	if crashed := b.coordination().Crashed; crashed != nil {
		crashed(ctx, id)
	}
}
