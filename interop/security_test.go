//go:build interop

package interop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// securedBroker starts a broker with two listeners: on one, every client is a super user; the other has TLS and SCRAM.
// It returns the address of the latter, and the file with its certificate.
func securedBroker(t *testing.T) (b *broker, secured, ca string) {
	t.Helper()
	issuer := testcluster.NewCA(t)
	store, ca := issuer.Issue("broker", testport.Host).KeyStore, issuer.CertFile
	b = startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,SECURED://127.0.0.1:0", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURED:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"listener.name.secured.ssl.keystore.type=PEM", "listener.name.secured.ssl.keystore.location="+store,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0")
	return b, b.Listener("SECURED"), ca
}

// librdkafka and franz-go write and read over SASL_SSL only if rules allow it.
func TestAccessRulesApplyToClientsOverSASLSSL(t *testing.T) {
	t.Parallel()
	b, secured, ca := securedBroker(t)
	super, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer super.Close()
	ctx, adm := t.Context(), kadm.NewClient(super)
	if _, err := adm.CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	users, err := adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 5000, Password: "secret"}})
	if err != nil || users.Error() != nil {
		t.Fatal(err, users.Error())
	}
	alice := scram.Auth{User: "alice", Pass: "secret"}
	testcluster.Await(t, "alice is known and may do nothing", func() (bool, string) {
		err := readAs(t, secured, ca, alice)
		return errors.Is(err, kerr.TopicAuthorizationFailed), errText(err)
	})
	rules := kadm.NewACLs().Topics("t").Groups("g").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead, kadm.OpWrite).Allow("User:alice").AllowHosts("*")
	if made, err := adm.CreateACLs(ctx, rules); err != nil || len(made) == 0 || made[0].Err != nil {
		t.Fatal(err, made)
	}
	command(t, testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/secured.py", secured, ca, "alice", "secret", "t", "g-librdkafka").ok(t)
	// Debian's librdkafka can be older than 2.6.1, whose nonce differs.
	command(t, "kcat", "-b", secured, "-C", "-t", "t", "-e", "-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location="+ca,
		"-X", "ssl.endpoint.identification.algorithm=none", "-X", "sasl.mechanism=SCRAM-SHA-512", "-X", "sasl.username=alice", "-X", "sasl.password=secret").ok(t)
	if err := readAs(t, secured, ca, alice); err != nil {
		t.Errorf("franz-go: %v", err)
	}
	if err := readAs(t, secured, ca, scram.Auth{User: "alice", Pass: "wrong"}); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong password: %v", err)
	}
}

func errText(err error) string {
	if err == nil {
		return "no error"
	}
	return err.Error()
}

// readAs reads one record of topic t.
func readAs(t *testing.T, addr, ca string, auth scram.Auth) error {
	t.Helper()
	text, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(auth.AsSha512Mechanism()), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := cl.Ping(ctx); err != nil {
		return err
	}
	return cl.PollFetches(ctx).Err()
}
