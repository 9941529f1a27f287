package etcdmember

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdmember/rules"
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
func (m *Membership) awaitClients(ctx context.Context, leaving rules.Member, members rules.List) error {
	for end := time.Now().Add(confirmWait); !leaving.Learner; {
		running, err := m.brokers(ctx)
		dependent := members.Dependents(leaving, running)
		if err != nil || len(dependent) == 0 {
			return err
		}
		if time.Now().After(end) || !wait.Sleep(ctx, promoteEvery) {
			return fmt.Errorf("broker %s has not confirmed that it knows another etcd member, so it could lose its "+
				"connection to etcd. It needs a writable log dir. If it runs no etcd member, you can also stop it, and name "+
				"the other members in its etcd.cluster", strings.Join(dependent, ", "))
		}
	}
	return nil
}

// brokers returns the running brokers, with the members that they have confirmed.
func (m *Membership) brokers(ctx context.Context) (running []rules.Broker, _ error) {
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
	for _, kv := range resp.Txn().Responses[0].GetResponseRange().Kvs {
		id := strings.TrimPrefix(string(kv.Key), registered)
		running = append(running, rules.Broker{Name: id, Knows: knows[id]})
	}
	return running, nil
}

// SetEndpoints replaces the addresses of the members to which requests go.
func (m *Membership) SetEndpoints(urls []string) { m.client.SetEndpoints(urls...) }

// SetEndpoints replaces the addresses that the store uses since its member was removed or has stepped aside.
func (e *Engine) SetEndpoints(urls []string) {
	if others := e.group.aside.others.Load(); others != nil {
		others.SetEndpoints(urls...)
	}
}
