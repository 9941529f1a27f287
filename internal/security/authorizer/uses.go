package authorizer

import (
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/security/acl"
)

const (
	usersKept = 8 // for each rule. Only a rule for every user has more than one.
	// useResolutionMs is the precision of the time of a use. It keeps requests from writing to shared memory.
	useResolutionMs = 60_000
)

type use struct {
	principal string
	at        int64 // clock.Millis
}

// ruleUses has the last uses of one rule, the newest first.
type ruleUses struct{ last atomic.Pointer[[]use] }

func (u *ruleUses) load() []use {
	if last := u.last.Load(); last != nil {
		return *last
	}
	return nil
}

// Decided implements acl.Observer.
func (u *ruleUses) Decided(principal string) {
	now, last := clock.Millis(), u.load()
	replaced := slices.IndexFunc(last, func(x use) bool { return x.principal == principal })
	if replaced < 0 && len(last) == usersKept {
		replaced = usersKept - 1
	}
	if replaced >= 0 && now-last[replaced].at < useResolutionMs {
		return
	}
	next := append([]use{{principal, now}}, last...)
	if replaced >= 0 {
		next = slices.Delete(next, replaced+1, replaced+2)
	}
	u.last.Store(&next) // if this overwrites the entry of another principal, its next request adds it again
}

// Uses returns the last principals for which a rule has decided on this broker, and how long ago that was.
func (a *Authorizer) Uses(rule acl.Binding) map[string]time.Duration {
	ago := map[string]time.Duration{}
	if u, ok := a.rules.Load().ObserverOf(rule).(*ruleUses); ok {
		for _, x := range u.load() {
			ago[x.principal] = time.Duration(clock.Millis()-x.at) * time.Millisecond
		}
	}
	return ago
}
