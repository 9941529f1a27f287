package etcdmember

import (
	"context"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/lease"

	"klamm/internal/base/wait"
)

// checkedLessor is etcd's lessor with another rule for expired leases. They only end when a majority has confirmed that
// this member is still the leader.
//
// etcd only asks its peers if its own clock has not ticked for three ticks (EtcdServer.ensureLeadership in 3.7).
// Suppose a paused virtual machine or SIGSTOP freezes the leader for longer than a session. When it continues, the
// clock ticks first. All leases look expired, because they were renewed at the next leader. The old leader forwards
// requests to revoke them to the new one, which revokes them: every broker of the cluster loses its session at once.
type checkedLessor struct {
	lease.Lessor
	expired chan []*lease.Lease
}

// confirmTimeout limits one request to the peers. confirmPause is the pause before the next.
const (
	confirmTimeout = 2 * time.Second
	confirmPause   = 50 * time.Millisecond
)

// ExpiredLeasesC implements lease.Lessor.
func (l *checkedLessor) ExpiredLeasesC() <-chan []*lease.Lease { return l.expired }

// run passes on expired leases until ctx ends. leads reports whether this member considers itself the leader. confirm
// asks a majority.
func (l *checkedLessor) run(ctx context.Context, leads func() bool, confirm func(context.Context) error) {
	for {
		var expired []*lease.Lease
		select {
		case expired = <-l.Lessor.ExpiredLeasesC():
		case <-ctx.Done():
			return
		}
		if !confirmed(ctx, leads, confirm) {
			continue
		}
		select {
		case l.expired <- expired:
		case <-ctx.Done():
			return
		}
	}
}

// confirmed calls confirm until it succeeds, and reports whether this member is still the leader.
func confirmed(ctx context.Context, leads func() bool, confirm func(context.Context) error) bool {
	for leads() {
		try, cancel := context.WithTimeout(ctx, confirmTimeout)
		err := confirm(try)
		cancel()
		if err == nil {
			return leads() // this member now knows everything that a majority knew
		}
		if !wait.Sleep(ctx, confirmPause) {
			return false
		}
	}
	return false
}

// checkExpiry installs a checkedLessor in a server that has not started, and returns the function to run beside it.
func checkExpiry(s *etcdserver.EtcdServer, lessor *lease.Lessor) (run func(context.Context)) {
	checked := &checkedLessor{Lessor: *lessor, expired: make(chan []*lease.Lease)}
	*lessor = checked
	leads := func() bool { return s.Leader() == s.MemberID() }
	return func(ctx context.Context) { checked.run(ctx, leads, s.LinearizableReadNotify) }
}
