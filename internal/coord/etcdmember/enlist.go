package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"klamm/internal/base/tcpport"
	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/protocol/cluster"
)

// withdrawTimeout limits the removal of a member that could not join.
const withdrawTimeout = healthyAfter + groupTryTimeout

// Enlist starts a member in a broker that has been a client of the running cluster. With c.Replace it adds it first. It
// returns when the member has the state. The member becomes a voter a moment later. Enlist never creates a cluster, and
// it continues an attempt that was interrupted. c.Peers is not used.
//
// If the member of the broker leaving does not answer, it is removed first, because etcd adds no member to a cluster
// that would then lack a majority. One that the quorum needs has just confirmed the list, so it is only late. A
// successor that cannot join withdraws, so that another one can be chosen. With NoBroker, the entry stays for the next
// attempt.
func Enlist(ctx context.Context, m *Membership, c MemberConfig, leaving cluster.BrokerID) (_ *Engine, err error) {
	if err := canServe(c.TLS, hostOf(c.Self.Addr)); err != nil {
		return nil, err
	}
	members, err := m.members(ctx)
	if err != nil {
		return nil, err
	}
	hadData, err := keepIfListed(c, members)
	if err != nil {
		return nil, err
	}
	if err := checkDir(c.Dir); err != nil {
		return nil, err
	}
	if c.Listener, err = tcpport.Listen(ctx, "tcp", cmp.Or(c.Listen, c.Self.Addr)); err != nil {
		return nil, fmt.Errorf("%w; choose another address, or set etcd.listen if the address to bind differs", err)
	}
	c.Peers, c.Former = []Peer{c.Self}, true
	for _, o := range members {
		switch p := (Peer{cluster.BrokerID(brokerOf(o.Name)), o.Addr()}); {
		case o.Name == (Peer{Broker: leaving}).name() && members.HasQuorumWithout(o.ID) && m.ask(ctx, o).Err != nil:
			if _, err := m.Remove(ctx, o.Name); err != nil {
				return nil, errors.Join(err, c.Listener.Close())
			}
		case o.Name != "" && p.Broker != c.Self.Broker:
			c.Peers = append(c.Peers, p)
		}
	}
	e, err := StartMember(ctx, c)
	if err != nil && !hadData && leaving != cluster.NoBroker {
		err = errors.Join(err, withdraw(context.WithoutCancel(ctx), m, c))
	}
	return e, err
}

// keepIfListed reports whether the directory has the data of a listed member. It sets that of a removed one aside.
func keepIfListed(c MemberConfig, members rules.List) (bool, error) {
	d := &dataDir{path: c.Dir}
	if !d.hasData() {
		return false, nil
	}
	id, err := d.memberID()
	switch data := members.DataOf(c.Self.name(), id, IsLone(c.Dir)); {
	case err != nil || data == rules.Foreign:
		return false, fmt.Errorf("etcd.data.dir=%s has the data of an earlier member; move it away", c.Dir)
	case data == rules.Own:
		return true, nil
	}
	c.Log.Warn("setting the data of a removed etcd member aside", "to", filepath.Join(c.Dir, leftName))
	return false, setRemovedAside(c.Dir)
}

// checkDir returns an error if a member cannot use a directory.
func checkDir(path string) error {
	dir, err := claimDir(path)
	if err != nil {
		return err
	}
	return dir.Close()
}

// withdraw undoes an attempt to join that began without data.
func withdraw(ctx context.Context, m *Membership, c MemberConfig) error {
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	members, err := m.members(ctx)
	if err != nil {
		return err
	}
	removeEntry, removeData := members.Withdrawal(c.url())
	if removeEntry {
		if _, err := m.Remove(ctx, c.Self.Addr); err != nil {
			return err
		}
	}
	if !removeData {
		return nil
	}
	return os.RemoveAll(filepath.Join(c.Dir, "member"))
}
