package api

import (
	"errors"
	"time"

	"klamm/internal/protocol/wire"
	"klamm/internal/security/sasl"
	"klamm/internal/security/token"
)

func (b *testBroker) must(err error) {
	if b.t.Helper(); err != nil {
		b.t.Fatal(err)
	}
}

// loadTokens returns a manager that has read the delegation tokens in the store.
func (b *testBroker) loadTokens() *token.Manager {
	m := token.New(token.Options{Log: b.h.d.Log, Secret: "s", MaxLifetime: 30 * 24 * time.Hour, RenewTime: 7 * 24 * time.Hour}, b.store)
	b.must(errors.Join(m.EnsureRoots(b.ctx), m.Load(b.ctx)))
	return m
}

// listenFor adds a listener with SASL that serves all requests. It returns a function that connects as the user.
func (b *testBroker) listenFor(user string) (dial func() *wire.ClientConn) {
	const addr, password = "b0:9094", "p"
	ln, err := b.net.Listen(addr)
	b.must(err)
	login := sasl.NewServer(sasl.Options{Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{user: password}})
	server, err := wire.NewServer(wire.ServerConfig{Listeners: []wire.Listener{{Name: "INTERNAL", Net: ln, SASL: login, InterBroker: true}},
		API: b.h.d.Table, Handler: b.h.Handle, Log: b.h.d.Log, Memory: b.memory})
	b.must(err)
	go func() { _ = server.Run(b.ctx) }()
	return func() *wire.ClientConn {
		c, err := wire.Dial(b.ctx, addr, wire.ClientConfig{Dial: b.net.Dial, Login: sasl.Login(sasl.Plain, user, password)})
		b.must(err)
		return c
	}
}
