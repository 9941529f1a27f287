package node

import "klamm/internal/broker/lifecycle"

// watchCrashes starts the detection of crashed peers. It begins with the registration and ends after the request
// server, so the broker answers suspicions whenever its ports may refuse connections.
func (b *member) watchCrashes() {
	if !b.cfg.BrokerCrashDetection {
		return
	}
	watch := lifecycle.CrashWatch{Registration: b.registration, Dial: b.dialer(b.cfg.InterBrokerListener), Crashed: b.coordination.Crashed}
	b.parts.start("answers to suspicions", watch.Answer)
	b.parts.start("crashes of peers", watch.Run)
}
