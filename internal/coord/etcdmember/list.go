package etcdmember

import (
	"cmp"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/protocol/cluster"
)

// This file converts etcd's two forms of its list to that of package rules.

func listOfServer(members []*membership.Member) (l rules.List) {
	for _, m := range members {
		l = append(l, rules.Member{ID: uint64(m.ID), Name: m.Name, URL: cmp.Or(m.PeerURLs...), Learner: m.IsLearner,
			HasRun: len(m.ClientURLs) > 0})
	}
	return l
}

func listOfClient(members []*pb.Member) (l rules.List) {
	for _, m := range members {
		l = append(l, rules.Member{ID: m.ID, Name: m.Name, URL: cmp.Or(m.PeerURLs...), Learner: m.IsLearner,
			HasRun: len(m.ClientURLs) > 0})
	}
	return l
}

func (e *Engine) id() uint64 { return uint64(e.server.MemberID()) }

// list returns this member's own copy of the list, which may be behind.
func (e *Engine) list() rules.List { return listOfServer(e.server.Cluster().Members()) }

// peersNow returns the other members.
func (e *Engine) peersNow() []Peer { return e.peers(e.list().Others(e.id())...) }

// peers returns members with the addresses at which this one reaches them.
func (e *Engine) peers(members ...rules.Member) (peers []Peer) {
	for _, m := range members {
		p := Peer{Broker: cluster.NoBroker, Addr: e.group.addresses.of(m.Addr())}
		if id, err := strconv.ParseInt(m.Name, 10, 32); err == nil {
			p.Broker = cluster.BrokerID(id)
		}
		peers = append(peers, p)
	}
	return peers
}
