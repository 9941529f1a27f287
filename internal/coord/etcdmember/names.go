package etcdmember

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// certificateNames decides which certificates may connect to a member. It is not enough to check the certificate
// authority, which may also issue certificates to Kafka's clients.
type certificateNames struct {
	log *slog.Logger
	// allowed contains the hosts of the configured members and the names in etcd.tls.allowed.names.
	allowed []string
	// joined returns the hosts of the members in etcd's list, which may have been added later. It is set when etcd
	// runs.
	joined  atomic.Pointer[func() []string]
	logged  atomic.Int64 // time of the last logged refusal, in seconds since started, plus 1
	started time.Time
}

// refusalsEvery is the minimum time between two log lines about refused certificates.
const refusalsEvery = 10 * time.Second

func newCertificateNames(c MemberConfig) *certificateNames {
	n := &certificateNames{log: c.Log, allowed: slices.Clone(c.AllowedNames), started: time.Now()}
	for _, p := range slices.Concat([]Peer{c.Self}, c.Peers, c.InFile) {
		n.allowed = append(n.allowed, hostOf(p.Addr))
	}
	return n
}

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
	message := "the etcd member refused a certificate with an unknown name. If it belongs to a broker without an etcd " +
		"member or to a tool, add its name to etcd.tls.allowed.names"
	refusal := fmt.Errorf("the certificate of %q names no member of the etcd cluster", cert.Subject.CommonName)
	now := int64(time.Since(n.started)/time.Second) + 1
	if last := n.logged.Load(); (last == 0 || now-last >= int64(refusalsEvery/time.Second)) && n.logged.CompareAndSwap(last, now) {
		n.log.Warn(message, "common name", cert.Subject.CommonName, "names", cert.DNSNames, "addresses", cert.IPAddresses)
	}
	return refusal
}
