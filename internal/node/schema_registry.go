package node

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"klamm/internal/broker/registry"
	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/klammapi"
	"klamm/internal/recovery/undo"
	"klamm/internal/web"
)

// bindRegistry opens schema.registry.listen, if it is set.
func (b *entrance) bindRegistry(ctx context.Context) error {
	if b.cfg.SchemaRegistryListen == "" {
		return nil
	}
	l, err := b.opts.Machine.Listen(ctx, "tcp", b.cfg.SchemaRegistryListen)
	if err != nil {
		return fmt.Errorf("schema.registry.listen=%s: %w; stop what uses the port, such as another registry, or choose another",
			b.cfg.SchemaRegistryListen, err)
	}
	b.registryAddress = web.OpenRegistry(l, b.log)
	b.close.add("listener of the schema registry", b.registryAddress.Close)
	return nil
}

// registryURL returns the URL of schema.registry.listen for a client on this machine, or "".
func (b *entrance) registryURL() string {
	if b.registryAddress == nil {
		return ""
	}
	return localURL("http://", *b.registryAddress.Addr())
}

// localURL returns the URL of a listener for a client on this machine.
func localURL(scheme string, at net.TCPAddr) string {
	if at.IP.IsUnspecified() {
		at.IP = net.IPv4(127, 0, 0, 1)
	}
	return scheme + at.String()
}

// hasRegistry reports whether the schema registry is on. One broker's setting is enough, because the broker that leads
// _schemas has to run it for all.
func (b *state) hasRegistry() bool {
	return b.cfg.SchemaRegistryListen != "" || b.version.Now().HasRegistry
}

func (b *service) newRegistry() *coordinator.Coordinator {
	return coordinator.New(coordinator.Options{
		Log: b.log, Broker: b.cfg.ID, Config: b.dynamic, Store: b.clientStore, Topics: b.cache, Replicas: b.replicas,
		Groups: b.groups, Peers: b.network(), Rules: b.access.rules, Memory: b.stateMemory, IsOn: b.hasRegistry,
		Versions: b.version.Now, CreateTopic: b.later.createOwnTopic, Audit: b.audit.Note,
		Decided: b.clients.NoteSchemaDecision,
		BeforeDeletion: func(ctx context.Context, from coordinator.Client, c *registry.Change) (string, error) {
			request := &undo.Request{By: from.Principal, From: from.Host, Client: from.ID}
			return b.undo.BeforeSchemas(undo.WithRequest(ctx, request), c)
		},
	})
}

// startRegistry starts the broker's part of the schema registry, and serves its address if it has one.
func (b *service) startRegistry() error {
	b.parts.start("schema registry", b.registry.Run)
	b.parts.start("validation of schemas", b.schemas.Run)
	if b.registryAddress == nil {
		return nil
	}
	addresses := []*web.RegistryAddress{b.registryAddress}
	if dev := b.opts.dev; dev != nil && dev.registry != nil {
		addresses = append(addresses, dev.registry)
	}
	for _, address := range addresses {
		r, err := web.NewRegistry(web.RegistryOptions{
			Log: b.log, Do: b.registry.Do, Watcher: b.clients, IsUp: func() bool { return !b.opts.dev.wasKilled() },
			At: address.Addr().AddrPort().Addr().Unmap(), Listeners: b.describeListeners(), CertFile: b.cfg.WebSite.CertFile,
			KeyFile: b.cfg.WebSite.KeyFile, Open: b.cfg.WebSite.RegistryOpen, Hosts: b.cfg.WebHosts, Memory: b.memory,
		})
		if err != nil {
			return err
		}
		b.parts.start("address of the schema registry", address.Add(r))
	}
	return nil
}

// awaitRegistry waits a moment for the registry if all brokers start together. A test may stop one of them at once, and
// _schemas can only be created while they all run.
func (b *service) awaitRegistry(ctx context.Context) error {
	if b.opts.Together > 0 && b.registryAddress != nil {
		b.registry.Do(ctx, coordinator.Client{}, klammapi.RegistryRequest{Method: http.MethodGet, URI: "/"}, coordinator.Receiver{})
	}
	return nil
}
