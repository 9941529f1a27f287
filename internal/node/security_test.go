package node_test

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func writeAndRead(t *testing.T, cl *kgo.Client, topic string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, topic); err != nil {
		return err
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
		return err
	}
	cl.AddConsumeTopics(topic)
	fetches := cl.PollFetches(ctx)
	if fetches.NumRecords() != 1 {
		t.Errorf("%d records read", fetches.NumRecords())
	}
	return fetches.Err()
}

// The only listener of such a broker serves clients, the controller and, in a larger cluster, other brokers.
func TestABrokerServesEachSecurityProtocol(t *testing.T) {
	keys, clientTLS := testbroker.Certificate(t)
	for _, c := range []struct {
		protocol, mechanism string
		set                 map[string]string
		tls                 *tls.Config
		login               sasl.Mechanism
		wrong               sasl.Mechanism
	}{
		{"SSL", "", testbroker.Settings(keys, map[string]string{"ssl.client.auth": "required"}), clientTLS, nil, nil},
		{"SASL_PLAINTEXT", "PLAIN", map[string]string{"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers}, nil,
			plain.Auth{User: "alice", Pass: "secret"}.AsMechanism(), plain.Auth{User: "alice", Pass: "x"}.AsMechanism()},
		{"SASL_SSL", "SCRAM-SHA-512", testbroker.Settings(keys, map[string]string{"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": testbroker.ScramLogin}), clientTLS,
			scram.Auth{User: "broker", Pass: "b"}.AsSha512Mechanism(), scram.Auth{User: "nobody", Pass: "b"}.AsSha512Mechanism()},
	} {
		t.Run(c.protocol, func(t *testing.T) {
			t.Parallel()
			set := testbroker.Settings(map[string]string{"listeners": c.protocol + "://127.0.0.1:0", "security.inter.broker.protocol": c.protocol}, c.set)
			if c.mechanism != "" {
				set["sasl.enabled.mechanisms"], set["sasl.mechanism.inter.broker.protocol"] = c.mechanism, c.mechanism
			}
			r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), set))
			connect := func(login sasl.Mechanism) *kgo.Client {
				opts := []kgo.Opt{kgo.RequestRetries(0)}
				if c.tls != nil {
					opts = append(opts, kgo.DialTLSConfig(c.tls))
				}
				if login != nil {
					opts = append(opts, kgo.SASL(login))
				}
				return r.Client(t, opts...)
			}
			if err := writeAndRead(t, connect(c.login), "t"); err != nil {
				t.Error(err)
			}
			if c.wrong == nil {
				return
			}
			if err := connect(c.wrong).Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("wrong password: %v", err)
			}
		})
	}
}

// A broker has three listeners. Users are created and deleted, and access rules decide their permissions.
func TestUsersAndRulesDecideThePermissionsOfClients(t *testing.T) {
	t.Parallel()
	keys, clientTLS := testbroker.Certificate(t)
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), testbroker.Settings(keys, map[string]string{
		"listeners":                      "SASL_SSL://127.0.0.1:0,BROKERS://127.0.0.1:0,TLS://127.0.0.1:0",
		"listener.security.protocol.map": "SASL_SSL:SASL_SSL,BROKERS:SASL_PLAINTEXT,TLS:SSL", "inter.broker.listener.name": "BROKERS",
		"listener.name.brokers.sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.brokers.plain.sasl.jaas.config": testbroker.PlainUsers, "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"listener.name.tls.ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=(.*?)$/$1/U",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker;User:ALICE",
	})))
	ctx := t.Context()
	addrs := strings.Fields(r.Listeners)
	admin := r.Client(t, kgo.SeedBrokers(strings.TrimPrefix(addrs[2], "TLS://")), kgo.DialTLSConfig(clientTLS))
	adm := kadm.NewClient(admin)
	upsert := kadm.UpsertSCRAM{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pass"}
	if res, err := adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert}); err != nil || res.Error() != nil {
		t.Fatal(err, res.Error())
	}
	if err := writeAndRead(t, r.Client(t, kgo.SeedBrokers(strings.TrimPrefix(addrs[2], "TLS://")), kgo.DialTLSConfig(clientTLS)), "t"); err != nil {
		t.Fatal(err)
	}
	bob := func() *kgo.Client {
		return r.Client(t, kgo.DialTLSConfig(clientTLS), kgo.SASL(scram.Auth{User: "bob", Pass: "pass"}.AsSha256Mechanism()), kgo.RequestRetries(2))
	}
	cl := bob()
	produce := func() error { return cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr() }
	if err := produce(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("without a rule: %v", err)
	}
	rule := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite).Allow("User:bob").AllowHosts("*")
	if res, err := adm.CreateACLs(ctx, rule); err != nil || res[0].Err != nil {
		t.Fatal(err, res)
	}
	if err := produce(); err != nil {
		t.Errorf("with a rule: %v", err)
	}
	if res, err := adm.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha256}}, nil); err != nil || res.Error() != nil {
		t.Fatal(err, res.Error())
	}
	deadline := time.Now().Add(10 * time.Second)
	for {
		err := bob().Ping(ctx)
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("a deleted user still logs in: %v", err)
		}
	}
}

// KIP-48: a token authenticates its owner. A client with too weak an authentication cannot create one, and an expired
// token is rejected.
func TestTokensLogTheirOwnerIn(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners":                      "SASL_PLAINTEXT://127.0.0.1:0,OPEN://127.0.0.1:0",
		"listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,OPEN:PLAINTEXT", "inter.broker.listener.name": "OPEN",
		"sasl.enabled.mechanisms": "SCRAM-SHA-256,PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers,
		"delegation.token.secret.key": "shared", "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
		"super.users": "User:ANONYMOUS;User:alice",
	}))
	ctx := t.Context()
	create := func(cl *kgo.Client) *kmsg.CreateDelegationTokenResponse {
		req := kmsg.NewPtrCreateDelegationTokenRequest()
		req.MaxLifetimeMillis = -1
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	open := r.Client(t, kgo.SeedBrokers(strings.TrimPrefix(strings.Fields(r.Listeners)[1], "OPEN://")))
	if got := create(open); got.ErrorCode != kerr.DelegationTokenRequestNotAllowed.Code {
		t.Errorf("over PLAINTEXT: %d", got.ErrorCode)
	}
	alice := r.Client(t, kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()))
	made := create(alice)
	if made.ErrorCode != 0 || made.PrincipalName != "alice" {
		t.Fatalf("answer is %+v", made)
	}
	byToken := func() *kgo.Client {
		auth := scram.Auth{User: made.TokenID, Pass: base64.StdEncoding.EncodeToString(made.HMAC), IsToken: true}
		return r.Client(t, kgo.SASL(auth.AsSha256Mechanism()))
	}
	cl := byToken()
	if err := writeAndRead(t, cl, "t"); err != nil {
		t.Errorf("the owner's permissions do not hold: %v", err)
	}
	if got := create(cl); got.ErrorCode != kerr.DelegationTokenRequestNotAllowed.Code {
		t.Errorf("a token makes a token: %d", got.ErrorCode)
	}
	if resp, err := (&kmsg.RenewDelegationTokenRequest{HMAC: made.HMAC, RenewTimeMillis: -1}).RequestWith(ctx, alice); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("renew: %+v, %v", resp, err)
	}
	expire := kmsg.NewPtrExpireDelegationTokenRequest()
	expire.HMAC, expire.ExpiryPeriodMillis = made.HMAC, -1
	if resp, err := expire.RequestWith(ctx, alice); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("expire: %+v, %v", resp, err)
	}
	if err := byToken().Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a removed token logs in: %v", err)
	}
	tools, err := ops.Open(ctx, []string{r.Addr}, kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	for _, verb := range []string{"create", "renew", "expire"} {
		testbroker.AwaitAudited(t, tools, "User:alice: "+verb+" delegation token "+made.TokenID+" of User:alice")
	}
}

// The brokers authenticate to each other with SCRAM over TLS before the cluster has any user. They elect, replicate and
// acknowledge, although the authorizer allows only them to act for the cluster.
func TestBrokersReplicateOverSASLSSL(t *testing.T) {
	t.Parallel()
	keys, clientTLS := testbroker.Certificate(t)
	c, stop := testbroker.Dev(t, t.TempDir(), 3, testbroker.Settings(keys, map[string]string{
		// The only listener of a dev cluster has this name, whatever its protocol is.
		"listener.security.protocol.map": "PLAINTEXT:SASL_SSL", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256", "listener.name.plaintext.scram-sha-256.sasl.jaas.config": testbroker.ScramLogin,
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker", "connections.max.reauth.ms": "1000",
	}))
	defer stop()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap...), kgo.DialTLSConfig(clientTLS), kgo.SASL(scram.Auth{User: "broker", Pass: "b"}.AsSha256Mechanism()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordRetries(20))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(ctx, 6, 3, map[string]*string{"min.insync.replicas": kadm.StringPtr("3")}, "t"); err != nil {
		t.Fatal(err)
	}
	// This is longer than a session, so brokers authenticate again while they replicate.
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); wait.Sleep(ctx, 10*time.Millisecond) {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	topics, err := adm.ListTopics(ctx, "t")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range topics["t"].Partitions {
		if len(p.ISR) != 3 {
			t.Errorf("partition %d has only %v in sync", p.Partition, p.ISR)
		}
	}
}
