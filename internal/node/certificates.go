package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"reflect"

	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/security/certs"
	"klamm/internal/stores"
)

// watchCertificates begins before the broker connects to its store, which an expired certificate can prevent.
func (b *entrance) watchCertificates(context.Context) error {
	c := b.cfg
	var uses []certs.Use
	for _, l := range b.bound {
		s, internal := b.access.listeners[l.name], l.name == c.InterBrokerListener || l.name == c.ControlPlaneListener
		if s.certs == nil {
			continue
		}
		if internal {
			authorize := func(cs tls.ConnectionState) error { return b.access.authorizeCertificate(s, cs) }
			s.certs.Peers = &certs.Peers{Host: l.advertised.Host, Authorize: authorize}
		}
		uses = append(uses, certs.Use{Name: "listener " + l.name, Internal: internal, Source: s.certs})
	}
	if site := c.WebSite; c.WebListen != "" && site.CertFile != "" {
		uses = append(uses, certs.Use{Name: "web", Stores: pemStores(site.CertFile, ""), KeyFile: site.KeyFile})
	}
	for _, trusted := range c.OutsideTrustStores() {
		uses = append(uses, certs.Use{Name: "https", Stores: trusted})
	}
	if at, err := stores.AtItsStore(c); err == nil { // the start reports the error
		c = at
	}
	w := &certs.Watch{Log: b.log, Failures: b.failures}
	w.Uses = func() []certs.Use { return append(storeCertificates(b.later.storeConfig(c)), uses...) }
	w.Look()
	b.access.watch = w
	b.parts.start("certificates", w.Run)
	return nil
}

func storeCertificates(c *config.Broker) []certs.Use {
	switch e, z := c.Etcd, c.ZooKeeper; {
	case z.Connect != "" && z.TLS != nil:
		return []certs.Use{{Name: "zookeeper", Internal: true, Stores: *z.TLS}}
	case z.Connect == "" && len(e.Cluster)+len(e.Endpoints) > 0:
		return []certs.Use{{Name: "etcd", Internal: true, Stores: pemStores(e.CertFile, e.CAFile), KeyFile: e.KeyFile}}
	}
	return nil
}

func pemStores(cert, ca string) config.TLS {
	return config.TLS{KeyStore: config.Store{Location: cert}, TrustStore: config.Store{Location: ca}}
}

// certificatesOf returns the certificates that a listener depends on, or nil if it has no TLS.
func (a *access) certificatesOf(listener string) []klammapi.Certificate {
	if s := a.listeners[listener]; s != nil && s.certs != nil {
		return s.certs.Certificates()
	}
	return nil
}

// authorizeCertificate returns an error if brokers authenticate with their certificates, and this one lacks their
// rights.
func (a *access) authorizeCertificate(s *listenerSecurity, cs tls.ConnectionState) error {
	if s.sasl != nil || a.secret.Load() == nil || a.rules == nil { // the secret is loaded after the ACLs
		return nil
	}
	principal, err := s.mapper.Principal(cs)
	if err == nil && !a.rules.Allows(principal, "*", acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		return fmt.Errorf("%s is not in super.users, and has no ACL for CLUSTER_ACTION", principal)
	}
	return err
}

// followCertificates applies new settings of a listener's key and trust stores while the broker runs. If it cannot read
// them, it logs an error and keeps the old ones. The setting may come from a Kafka broker on another machine.
func (a *access) followCertificates(now *config.Broker) {
	for _, l := range a.cfg.Listeners {
		s, set := a.listeners[l.Name], now.Security[l.Name].TLS
		if s.certs == nil || set == nil || reflect.DeepEqual(set, s.tls) {
			continue
		}
		if err := s.certs.Reconfigure(set); err != nil {
			a.log.Error("cannot use the new certificates of a listener, keeping the old ones", "listener", l.Name, "err", err)
			continue
		}
		s.tls = set
		a.log.Info("using the new certificates of a listener", "listener", l.Name)
	}
}

// checkCertificates returns an error if a new setting names key or trust stores that cannot be used.
func (a *access) checkCertificates(now, next *config.Broker) error {
	for _, l := range a.cfg.Listeners {
		was, set := now.Security[l.Name].TLS, next.Security[l.Name].TLS
		if was == nil || set == nil || reflect.DeepEqual(set, was) {
			continue
		}
		if err := a.listeners[l.Name].certs.CheckChange(set); err != nil {
			return err
		}
	}
	return nil
}
