package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/base/httpclient"
	"klamm/internal/broker/lag"
	"klamm/internal/klammapi"
	"klamm/internal/security/certs"
	"klamm/internal/server/admin"
	"klamm/internal/stores"
	"klamm/internal/web"
	"klamm/internal/web/metrics"
)

// bindWeb opens web.listen, if it is set, and answers probes there. It runs before any step that can take long.
func (b *entrance) bindWeb(ctx context.Context) error {
	if b.cfg.WebListen == "" {
		return nil
	}
	l, err := b.opts.Machine.Listen(ctx, "tcp", b.cfg.WebListen)
	if err != nil {
		return fmt.Errorf("web.listen=%s: %w; stop what uses the port, choose another, or leave web.listen empty", b.cfg.WebListen, err)
	}
	b.webListener = l
	b.close.add("web listener", func() error { _ = l.Close(); return nil })
	b.webAddress, err = web.Open(web.AddressOptions{Listener: l, Log: b.log, CertFile: b.cfg.WebSite.CertFile, KeyFile: b.cfg.WebSite.KeyFile,
		Starting: b.starting})
	if err == nil {
		b.close.add("HTTP listener", b.webAddress.Close)
	}
	return err
}

// nowDoing sets the reason that probes get until the broker has all its parts, and the next step for a person.
func (b *base) nowDoing(what, next string) {
	b.doing.Store(&startStep{Health: admin.Health{Problem: "the broker " + what, Next: next}})
	if b.opts.Starting != nil {
		b.opts.Starting("the broker "+what, false)
	}
}

// waitsForStore is nowDoing for the connection to the metadata store.
func (b *base) waitsForStore() {
	c, err := stores.AtItsStore(b.cfg)
	if err != nil { // the start reports it
		c = b.cfg
	}
	switch {
	case c.ZooKeeper.Connect != "":
		b.nowDoing("waits for ZooKeeper", "check that the servers in zookeeper.connect run, have a quorum, and can be reached from here")
	case len(c.Etcd.Endpoints) > 0:
		b.nowDoing("waits for etcd", "check that the servers in etcd.endpoints run, have a quorum, and can be reached from here")
	case len(c.Etcd.Cluster) > 0:
		b.nowDoing("waits for a quorum of the etcd members",
			"check that the other brokers in etcd.cluster run, and can be reached from here")
	default:
		b.nowDoing("starts its etcd", "wait a few seconds")
	}
}

// webURL returns the URL of the web address, or "" if there is none.
func (b *entrance) webURL() string {
	if b.webListener == nil {
		return ""
	}
	return "http://" + b.webListener.Addr().String()
}

// consoleURL returns the address of the console in browsers, if that is not plain HTTP at webAdvertised.
func (b *state) consoleURL() string {
	switch site := b.cfg.WebSite; {
	case b.webListener == nil || site.Console == "off":
		return ""
	case site.URL != "":
		return strings.TrimSuffix(site.URL, "/")
	case b.opts.dev != nil && b.opts.dev.web != nil:
		return b.opts.dev.consoleURL(site.CertFile != "")
	}
	site, at := b.cfg.WebSite, b.webListener.Addr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	if !at.IsLoopback() && (site.CertFile != "" || web.HasTLS(b.describeListeners(), at) && !site.WithoutTLS) {
		return "https://" + b.webAdvertised()
	}
	return ""
}

// webAdvertised returns the web address for other brokers. If the listener is bound to all addresses of the machine,
// the host is that of the inter-broker listener. Brokers on the same machine can also reach a loopback address.
func (b *entrance) webAdvertised() string {
	if b.webListener == nil {
		return ""
	}
	at := b.webListener.Addr().(*net.TCPAddr)
	host := at.IP.String()
	if at.IP.IsUnspecified() {
		for _, l := range b.bound {
			if l.name == b.cfg.InterBrokerListener {
				host = l.advertised.Host
			}
		}
	}
	return hostPort(host, int32(at.Port))
}

// startWeb serves the web address, if there is one.
func (b *service) startWeb() error {
	dev := b.opts.dev
	if dev != nil {
		dev.service = b
	}
	if b.webListener == nil {
		return nil
	}
	o := web.Options{
		Address: b.webAddress, Log: b.log, Hosts: b.cfg.WebHosts, Pprof: b.opts.Pprof,
		Health: b.admin.Health, CaughtUp: b.admin.CaughtUp, Metrics: b.metrics(), Admin: b.admin,
		Console: b.consoleClient(), Memory: b.memory, MetricsToken: b.cfg.WebSite.MetricsToken,
		Open: b.cfg.WebSite.Open, WithoutTLS: b.cfg.WebSite.WithoutTLS,
	}
	if b.access.rules != nil {
		o.Allows = b.access.rules.Allows
	}
	server, err := web.New(o)
	if err != nil {
		return err
	}
	if server.Console != nil {
		b.parts.start("console", server.Console.Run)
	}
	b.parts.start("web", server.Run)
	if dev != nil && dev.web != nil {
		b.parts.start("web address of the dev cluster", dev.web.Add(server))
	}
	return nil
}

// findings returns the doctor's findings that this broker reports.
func (b *service) findings() []metrics.Finding {
	var out []metrics.Finding
	for _, f := range b.admin.Findings() {
		out = append(out, metrics.Finding{Code: f.Code, Severity: string(f.Severity)})
	}
	return out
}

// storeMetrics returns the metrics of the engine that is in use.
func (b *state) storeMetrics() []metrics.Source {
	c := b.coordination()
	var database func() metrics.Database
	if c.Database != nil {
		database = func() metrics.Database {
			d := c.Database()
			return metrics.Database{Bytes: d.Bytes, Unused: d.Bytes - d.Used, Defragmentations: d.Defragmentations}
		}
	}
	sources := []metrics.Source{metrics.Coordination(func() bool { return c.Full != nil && c.Full() }, database)}
	if z := c.ZooKeeper; z != nil {
		sources = append(sources, metrics.ZooKeeper(func() metrics.ZooKeeperClient { return zooKeeperFigures(z) }))
	}
	return sources
}

func zooKeeperFigures(z *stores.ZooKeeperStats) metrics.ZooKeeperClient {
	return metrics.ZooKeeperClient{Latency: z.Timer.Snapshot(), Connects: z.Connects.Load(), Disconnects: z.Disconnects.Load(),
		Expires: z.Expires.Load(), AuthFailures: z.AuthFailures.Load(), Logins: z.Logins.Load()}
}

func (b *coordinators) lagReader() lag.Reader {
	return lag.Reader{Groups: b.groups, Logs: b.logs, Topics: b.cache, Peers: b.network()}
}

// metrics returns the metrics of all parts for /metrics.
func (b *service) metrics() prometheus.Gatherer {
	sources := []metrics.Source{
		metrics.Controller(b.driver),
		metrics.Changing(b.storeMetrics),
		metrics.Replicas(b.replicas),
		metrics.OpenTransactions(b.replicas.OpenTransactions, b.cfg.TransactionMaxTimeout),
		metrics.Logs(b.logs),
		metrics.Leftovers(b.leftovers.ToRemove, b.leftovers.Kept),
		metrics.Partitions(metrics.PartitionOptions{Broker: b.cfg.ID, Topics: b.cache, Logs: b.logs,
			MinISR: b.minISR}),
		metrics.Groups(b.groups),
		metrics.Lag(b.lagReader()),
		metrics.Transactions(b.txns),
		metrics.SharePartitions(b.shares),
		metrics.ShareCoordinator(b.shareCoordinator),
		metrics.Schemas(b.registry.Stats, b.clients.SchemaRefusals),
		metrics.Handlers(b.handlers.Conversions, b.handlers.AutoCreatedTotal),
		metrics.Rejections(b.handlers.RejectedBatches),
		metrics.Clients(b.admin.OwnClients),
		metrics.Reported(b.telemetry),
		metrics.Tasks(b.failures),
		metrics.Bucket(func() *klammapi.Bucket { return b.backup.Status(func(string) bool { return false }) }),
		metrics.FetchSessions(b.handlers.FetchSessions),
		metrics.Network(b.server, b.memory),
		metrics.Limits(b.limits.now, b.stateMemory, func() int64 { return b.handlers.ChangeUsage().Delays }),
		metrics.PartitionLimit(func() (int, int) { u := b.handlers.PartitionUsage(); return u.Used, u.Max }),
		metrics.Software(b.server.ConnectionsBySoftware),
		metrics.Requests(b.server, b.table),
		metrics.Quotas(b.quotas.clients, b.quotas.leader, b.quotas.follower),
		metrics.Idle(),
		metrics.Findings(b.findings),
	}
	unlessHung := func() []metrics.Source { // they take locks that a write to the disk may hold
		if b.volumes.Hung() != nil {
			return nil
		}
		return sources
	}
	isReady := func() bool {
		problem, _ := b.presence.Problem()
		return problem == "" && b.volumes.Hung() == nil
	}
	volumes := func() []klammapi.Volume { return b.admin.DescribeVolumes(func(string) bool { return true }) }
	return metrics.New(metrics.Volumes(volumes), metrics.Process(isReady), metrics.Certificates(b.access.watch.Certificates),
		metrics.Changing(unlessHung))
}

// consoleClient returns the configuration with which the console connects to this broker.
func (b *service) consoleClient() web.Console {
	site := b.cfg.WebSite
	c := web.Console{Off: site.Console == "off", Open: site.Console == "open", URL: site.URL, Changes: b.cfg.WebChanges,
		Masks: b.cfg.WebMask, Registry: b.cfg.WebSchemaRegistry, HasACLs: b.cfg.Authorizer.Enabled, Audit: b.audit.Note,
		Cluster: site.Name}
	if o := b.cfg.WebOIDC; o.Issuer != "" {
		c.Provider = &web.Provider{Issuer: o.Issuer, ClientID: o.ClientID, ClientSecret: o.ClientSecret, RedirectURL: o.RedirectURL,
			Scopes: o.Scopes, Parameters: o.Parameters, Token: o.Token}
	}
	if c.Provider != nil || c.Registry != "" {
		c.Outside = httpclient.Outside(certs.Outside(func(text string) { b.log.Warn(text) }, b.cfg.TrustStores()...))
	}
	c.Listeners = b.describeListeners()
	return c
}

// describeListeners returns the listeners for the console and the schema registry.
func (b *entrance) describeListeners() (listeners []web.Listener) {
	for _, l := range b.bound {
		listeners = append(listeners, b.describeForConsole(l))
	}
	return listeners
}

func (b *entrance) describeForConsole(l boundListener) web.Listener {
	s, at := b.access.listeners[l.name], l.net.Addr().(*net.TCPAddr).AddrPort()
	out := web.Listener{
		Name: l.name, Bound: netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), AdvertisedHost: l.advertised.Host,
		InterBroker: l.name == b.cfg.InterBrokerListener, ControlPlane: l.name == b.cfg.ControlPlaneListener,
		SASL: s.sasl != nil, Login: s.sasl,
	}
	if s.login != nil {
		out.Mechanisms = s.login.Mechanisms
		if s.login.OAuth != nil {
			out.UserClaim, out.Audiences = s.login.OAuth.SubClaim, s.login.OAuth.Audiences
		}
	}
	if s.certs != nil {
		interBroker := b.access.listeners[b.cfg.InterBrokerListener].certs
		out.TLS = func(host string) *tls.Config { return s.certs.Visitor(host, interBroker) }
		out.ServerTLS, out.PrincipalOf, out.Withdrawal = s.certs.Server(), s.mapper.Principal, s.certs.Withdrawal
		out.NeedsCertificate = b.cfg.Security[l.name].TLS.ClientAuth == "required"
	}
	return out
}
