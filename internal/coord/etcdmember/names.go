package etcdmember

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"

	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
)

// certificateNames decides which certificates may connect to a member. It is not enough to check the certificate
// authority, which may also issue certificates to Kafka's clients.
type certificateNames struct {
	log *slog.Logger
	// allowed contains the hosts of the configured members and the names in etcd.tls.allowed.names.
	allowed []string
	// joined returns the hosts of the members in etcd's list, which may have been added later. It is set when etcd
	// runs.
	joined atomic.Pointer[func() []string]
	// named reports whether etcd.tls.allowed.names is set. fromFirstRelease reports whether klamm 0.1.0 created the
	// cluster. That release accepted every certificate of the authority, and its clusters may depend on it.
	named            bool
	fromFirstRelease atomic.Bool
	logged           atomic.Int64 // time of the last logged refusal, in seconds since started, plus 1
	started          time.Time
}

// refusalsEvery is the minimum time between two log lines about refused certificates.
const refusalsEvery = 10 * time.Second

func newCertificateNames(c MemberConfig) *certificateNames {
	n := &certificateNames{log: c.Log, allowed: slices.Clone(c.AllowedNames), named: len(c.AllowedNames) > 0, started: time.Now()}
	for _, p := range slices.Concat([]Peer{c.Self}, c.Peers, c.InFile) {
		n.allowed = append(n.allowed, hostOf(p.Addr))
	}
	return n
}

// readAge finds out from the member's own copy of the tree whether klamm 0.1.0 created the cluster. Later releases
// create the trash together with klamm's other nodes, and since 0.3.0 the cluster's version names its first release.
func (n *certificateNames) readAge(ctx context.Context, s *etcdserver.EtcdServer) {
	nodes := map[string]coord.Node{}
	for _, path := range []string{coord.KlammBrokersPath, coord.TrashPath, coord.ClusterVersionPath} {
		node, err := etcdstore.ReadCopy(ctx, s.KV(), path)
		if err != nil {
			return // the names are checked
		}
		nodes[path] = node
	}
	version, _ := coord.DecodeClusterVersion(nodes[coord.ClusterVersionPath].Data) // earlier releases write none
	tree := nodes[coord.KlammBrokersPath].Stat.Czxid
	n.fromFirstRelease.Store(tree != 0 && nodes[coord.TrashPath].Stat.Czxid != tree && version.CreatedWith == 0)
}

func (n *certificateNames) acceptsAll() bool { return !n.named && n.fromFirstRelease.Load() }

func hostOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

// verify is the tls.Config.VerifyConnection of the listener. The certificate chain was verified before.
func (n *certificateNames) verify(s tls.ConnectionState) error {
	cert := s.PeerCertificates[0]
	allowed := n.allowed
	if joined := n.joined.Load(); joined != nil {
		allowed = append(slices.Clip(allowed), (*joined)()...)
	}
	if slices.ContainsFunc(allowed, func(name string) bool {
		return cert.VerifyHostname(name) == nil || slices.Contains(n.allowed, cert.Subject.CommonName)
	}) {
		return nil
	}
	message := "the etcd member refused a certificate that names no member. If it belongs to a broker without a member or to a tool, add its name to etcd.tls.allowed.names"
	refusal := fmt.Errorf("the certificate of %q names no member of the etcd cluster", cert.Subject.CommonName)
	if n.acceptsAll() {
		message, refusal = "the etcd member accepted a certificate that names no member. Add its name to etcd.tls.allowed.names; then all other names are refused", nil
	}
	now := int64(time.Since(n.started)/time.Second) + 1
	if last := n.logged.Load(); (last == 0 || now-last >= int64(refusalsEvery/time.Second)) && n.logged.CompareAndSwap(last, now) {
		n.log.Warn(message, "common name", cert.Subject.CommonName, "names", cert.DNSNames, "addresses", cert.IPAddresses)
	}
	return refusal
}
