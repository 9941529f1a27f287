package stores

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/klammapi"
)

func etcdTLS(e config.Etcd) etcdstore.TLS {
	return etcdstore.TLS{CA: e.CAFile, Cert: e.CertFile, Key: e.KeyFile}
}

// memberClients returns the client configuration for the members of etcd.cluster.
func memberClients(e config.Etcd, log *slog.Logger) etcdstore.ClientConfig {
	c := etcdstore.ClientConfig{TLS: etcdTLS(e), Own: true, Log: log}
	for _, m := range e.Cluster {
		c.Endpoints = append(c.Endpoints, c.TLS.URL(m.Addr))
	}
	return c
}

// OpenMembership connects to the members of etcd.cluster, to list and to change them.
func OpenMembership(ctx context.Context, e config.Etcd, log *slog.Logger) (*etcdmember.Membership, error) {
	return etcdmember.OpenMembership(ctx, memberClients(e, log))
}

// MemberOf converts a member of etcd.cluster to the store's type.
func MemberOf(m config.EtcdMember) etcdmember.Peer {
	return etcdmember.Peer{Broker: m.ID, Addr: m.Addr}
}

// DescribeMember converts a member to the form that people see.
func DescribeMember(i etcdmember.MemberInfo) klammapi.EtcdMember {
	m := klammapi.EtcdMember{Broker: cmp.Or(i.Name, "?"), Address: i.Addr, Role: "voter", State: "runs", Bytes: klammapi.Bytes(i.Bytes), Version: i.Version,
		Term: i.Term, Index: i.Index}
	switch {
	case i.Leader:
		m.Role = "leader"
	case i.Learner:
		m.Role = "learner"
	}
	switch {
	case i.Err != nil:
		m.State, m.Bytes, m.Version = i.Err.Error(), -1, ""
	case i.Full:
		m.State = "has no space left"
	}
	return m
}

// membersTimeout limits the list of members for a client, which waits four seconds for its answer.
const membersTimeout = 3500 * time.Millisecond

// Members asks the members for their state. A nil roster has none.
func (r *Roster) Members(ctx context.Context) ([]klammapi.EtcdMember, error) {
	out, e := []klammapi.EtcdMember{}, r.etcd()
	if len(e.Cluster) == 0 {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	m, err := OpenMembership(ctx, e, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	defer func() { _ = m.Close() }() // nothing was changed
	members, err := m.List(ctx)
	for _, i := range members {
		out = append(out, DescribeMember(i))
	}
	return out, err
}

// Remove removes the member of a broker.
func (r *Roster) Remove(ctx context.Context, broker string) error {
	m, err := OpenMembership(ctx, r.etcd(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer func() { _ = m.Close() }() // the removal does not depend on it
	_, err = m.Remove(ctx, broker)
	return err
}

func peersOf(e config.Etcd) (peers []etcdmember.Peer) {
	for _, m := range e.Cluster {
		peers = append(peers, etcdmember.Peer{Broker: m.ID, Addr: m.Addr})
	}
	return peers
}
