package clients

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/telemetry"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/wire"
	"klamm/internal/protocol/wire/wiretest"
	"klamm/internal/security/authorizer"
	"klamm/internal/security/certs"
	"klamm/internal/security/sasl"
	"klamm/internal/security/scram"
)

// rig is a request server with a Registry, whose handler responds as the test says. Its listener "plain" has no login,
// and at "sasl" the users shop and billing have the password "secret" for SCRAM-SHA-512.
type rig struct {
	*Registry
	t       *testing.T
	network *wiretest.Net
	handle  func(*wire.Request)
	// ca has issued the certificate of listener "tls", which has no login.
	ca          *certs.Identity
	certificate atomic.Pointer[certs.Identity]
}

func withRig(t *testing.T, test func(*rig)) {
	credential := scram.SHA512.NewCredential("secret", 4096)
	synctest.Test(t, func(t *testing.T) {
		log, store := slog.New(slog.DiscardHandler), memstore.New().Client()
		r := &rig{t: t, network: wiretest.NewNet(), Registry: New(Options{Broker: 1, Topics: metadata.New(log),
			Telemetry: telemetry.NewTable(nil),
			Config:    config.NewDynamic(config.Default()), Quotas: quota.NewClients(quota.DefaultWindows,
				quota.DefaultWindows, time.Now()),
			Rules: authorizer.New(authorizer.Options{Store: store, Log: log})})}
		r.check(coord.EnsurePersistentPaths(t.Context(), store))
		r.check(r.o.Rules.Load(t.Context()))
		plain, err := r.network.Listen("plain:1")
		r.check(err)
		secured, err := r.network.Listen("sasl:1")
		r.check(err)
		encrypted, err := r.network.Listen("tls:1")
		r.check(err)
		r.ca, err = certs.NewCA("CA")
		r.check(err)
		r.o.Certificates = r.certificatesOf
		r.renew(24 * time.Hour)
		table := wire.NewAPITable()
		for key := range int16(kmsg.ShareGroupHeartbeat + 1) {
			_, _, isServed := table.Range(key, true)
			if req := kmsg.RequestForKey(key); req != nil && !isServed {
				table.Serve(key, 0, req.MaxVersion(), wire.AllListeners)
			}
		}
		login := sasl.NewServer(sasl.Options{Mechanisms: []string{scram.SHA256.Name, scram.SHA512.Name},
			Users: func(m *scram.Mechanism, user string) (scram.Credential, bool) {
				return credential, m == scram.SHA512 && (user == "shop" || user == "billing")
			}})
		server, err := wire.NewServer(wire.ServerConfig{API: table, Log: log, Observe: r.Observe,
			Listeners: []wire.Listener{{Name: "plain", Net: plain}, {Name: "sasl", Net: secured, SASL: login},
				{Name: "tls", Net: encrypted, TLS: &tls.Config{GetCertificate: r.keyPair}}},
			Handler: func(_ context.Context, req *wire.Request) { r.handle(req) }})
		r.check(err)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- server.Run(ctx) }()
		defer func() {
			stop()
			r.check(<-ended)
		}()
		time.Sleep(time.Hour) // advances synctest's clock, so that the broker knows a long past
		test(r)
	})
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) dial(listener, clientID string, login wire.LoginFunc) (*wire.ClientConn, error) {
	conn, err := wire.Dial(r.t.Context(), listener+":1",
		wire.ClientConfig{Dial: r.network.Dial, ClientID: clientID, Login: login})
	if err == nil {
		r.t.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

// connect returns a connection of a user, or of an anonymous client for "".
func (r *rig) connect(user, clientID string) *wire.ClientConn {
	r.t.Helper()
	listener, login := "sasl", sasl.Login(scram.SHA512.Name, user, "secret")
	if user == "" {
		listener, login = "plain", nil
	}
	conn, err := r.dial(listener, clientID, login)
	r.check(err)
	return conn
}

// exchange sends a request, which gets a response. Then a second passes.
func (r *rig) exchange(conn *wire.ClientConn, req kmsg.Request, resp wire.Response) {
	r.t.Helper()
	r.serve(conn, req, func(got *wire.Request) { got.Respond(resp, 0) })
}

func (r *rig) serve(conn *wire.ClientConn, req kmsg.Request, handle func(*wire.Request)) {
	r.t.Helper()
	r.handle = handle
	_, err := conn.Request(r.t.Context(), req)
	r.check(err)
	r.pass(time.Second)
}

// pass advances synctest's clock.
func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) createTopic(name string) {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version = 8
	req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{{Topic: name, TopicID: [16]byte{1},
		PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}}}}
	r.o.Topics.Apply(req)
}

func (r *rig) clients(v Viewer) []klammapi.Client {
	return finding.JudgeClients(finding.ClientFacts{Reports: []klammapi.ClientsPage{r.All(klammapi.ClientsQuery{}, v)},
		Complete: true}).Clients
}

// problems returns a line for each problem, with its next steps.
func (r *rig) problems(v Viewer) (lines []string) {
	for _, c := range r.clients(v) {
		for _, p := range c.Problems {
			lines = append(lines, fmt.Sprint(c.Name(), ": ", p.What, " ", p.Next))
		}
	}
	return lines
}

// wantProblem checks that there is one problem, which has some texts.
func (r *rig) wantProblem(texts ...string) {
	r.t.Helper()
	got := r.problems(Everyone())
	if len(got) != 1 {
		r.t.Fatalf("got the problems %q, want one with %q", got, texts)
	}
	for _, text := range texts {
		if !strings.Contains(got[0], text) {
			r.t.Errorf("%q lacks %q", got[0], text)
		}
	}
}

func (r *rig) wantNoProblem(when string) {
	r.t.Helper()
	if got := r.problems(Everyone()); got != nil {
		r.t.Fatalf("%s: %q", when, got)
	}
}
