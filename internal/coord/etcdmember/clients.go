package etcdmember

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
)

// A broker can only learn of new members from one that it knows. So each broker confirms the members that it has noted,
// and no member is removed while it is the last that a running broker knows. That includes the broker of this member,
// and one that has just started its own.

// knowsPrefix begins the key of each broker, whose value has the names of the members, separated by commas.
const knowsPrefix = "klamm/knows/"

// confirmWait is the time that brokers get to learn of a new member.
const confirmWait = 6 * time.Second

// Confirm stores the members that a broker uses, also after its next start.
func (m *Membership) Confirm(ctx context.Context, broker cluster.BrokerID, known []Peer) error {
	names := make([]string, len(known))
	for i, p := range known {
		names[i] = p.name()
	}
	_, err := m.do(ctx, clientv3.OpPut(knowsPrefix+Peer{Broker: broker}.name(), strings.Join(names, ",")))
	return err
}

// do runs an operation that is safe to repeat. etcd's client repeats no transaction, not even one that only reads.
func (m *Membership) do(ctx context.Context, op clientv3.Op) (resp clientv3.OpResponse, err error) {
	err = acrossElections(ctx,
		func(try context.Context) error { resp, err = m.client.KV.Do(try, op); return err },
		func() bool { return false })
	return resp, err
}

// awaitClients returns an error if running brokers would lose the cluster with a member.
func (m *Membership) awaitClients(ctx context.Context, leaving *pb.Member, members []*pb.Member) error {
	for end := time.Now().Add(confirmWait); !leaving.IsLearner; {
		dependent, err := m.dependents(ctx, leaving, members)
		if err != nil || len(dependent) == 0 {
			return err
		}
		if time.Now().After(end) || !wait.Sleep(ctx, promoteEvery) {
			return fmt.Errorf("broker %s has confirmed no other member, so it could lose the cluster. It needs klamm 0.4.0 "+
				"or later and a log dir that it can write. If it runs no member, you can also stop it, and name the other "+
				"members in its etcd.cluster", strings.Join(dependent, ", "))
		}
	}
	return nil
}

// dependents returns the running brokers that know no voter but the leaving one. Earlier releases confirm nothing.
// They count if they have no member and a single voter remains, as after the handover of the only member.
func (m *Membership) dependents(ctx context.Context, leaving *pb.Member, members []*pb.Member) (ids []string, _ error) {
	registered := etcdstore.ChildPrefix(coord.BrokerIDsPath)
	resp, err := m.do(ctx, clientv3.OpTxn(nil, []clientv3.Op{
		clientv3.OpGet(registered, clientv3.WithPrefix(), clientv3.WithKeysOnly()),
		clientv3.OpGet(knowsPrefix, clientv3.WithPrefix()),
	}, nil))
	if err != nil {
		return nil, membershipError(err)
	}
	knows := map[string][]string{}
	for _, kv := range resp.Txn().Responses[1].GetResponseRange().Kvs {
		knows[strings.TrimPrefix(string(kv.Key), knowsPrefix)] = strings.Split(string(kv.Value), ",")
	}
	staying := otherVoters(members, leaving)
	for _, kv := range resp.Txn().Responses[0].GetResponseRange().Kvs {
		id := strings.TrimPrefix(string(kv.Key), registered)
		known, confirmed := knows[id]
		knowsOther := slices.ContainsFunc(staying, func(o *pb.Member) bool { return slices.Contains(known, o.Name) })
		hasMember := slices.ContainsFunc(members, func(o *pb.Member) bool { return o.Name == id })
		if confirmed && !knowsOther || !confirmed && !hasMember && len(staying) == 1 {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

func otherVoters(members []*pb.Member, but *pb.Member) []*pb.Member {
	return slices.DeleteFunc(slices.Clone(members), func(o *pb.Member) bool { return o == but || o.IsLearner })
}

// SetEndpoints replaces the addresses of the members to which requests go.
func (m *Membership) SetEndpoints(urls []string) { m.client.SetEndpoints(urls...) }

// SetEndpoints replaces the addresses that the store uses since its member was removed or has stepped aside.
func (e *Engine) SetEndpoints(urls []string) {
	if others := e.group.aside.others.Load(); others != nil {
		others.SetEndpoints(urls...)
	}
}
