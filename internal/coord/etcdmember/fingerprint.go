package etcdmember

import (
	"context"
	"crypto/rand"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// fingerprintKey has a random value that tells this etcd from all others. etcd's cluster id cannot, because it is
// derived from the founders' addresses. Nor can Kafka's, which a restored backup has, too. The key is no node, so
// neither a backup nor a migration copies it.
const fingerprintKey = "klamm/fingerprint"

// Fingerprint returns that of the members' etcd, or "" if it has none yet. It needs a quorum.
func (m *Membership) Fingerprint(ctx context.Context) (string, error) {
	resp, err := m.do(ctx, clientv3.OpGet(fingerprintKey))
	if err != nil || len(resp.Get().Kvs) == 0 {
		return "", err
	}
	return string(resp.Get().Kvs[0].Value), nil
}

// EnsureFingerprint is like Fingerprint, but gives an etcd its first one.
func (m *Membership) EnsureFingerprint(ctx context.Context) (string, error) {
	if known, err := m.Fingerprint(ctx); known != "" || err != nil {
		return known, err
	}
	isAbsent := clientv3.Compare(clientv3.CreateRevision(fingerprintKey), "=", 0)
	create := clientv3.OpTxn([]clientv3.Cmp{isAbsent}, []clientv3.Op{clientv3.OpPut(fingerprintKey, rand.Text())}, nil)
	if _, err := m.do(ctx, create); err != nil {
		return "", err
	}
	return m.Fingerprint(ctx)
}
