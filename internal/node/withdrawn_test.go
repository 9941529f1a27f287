package node_test

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// reachesAll reports whether a client gets responses from brokers 1 and 2. If a connection was closed, it tries the
// same credential again.
func reachesAll(t *testing.T, cl *kgo.Client) (all, some bool) {
	all = cl.Ping(t.Context()) == nil
	_, _ = kadm.NewClient(cl).BrokerMetadata(t.Context()) // from which the client learns the ids
	for id := range 2 {
		_, err := cl.Broker(id+1).RetriableRequest(t.Context(), kmsg.NewPtrMetadataRequest())
		all, some = all && err == nil, some || err == nil
	}
	return all, some
}

// logins is a cluster of two brokers that use SCRAM, also among each other.
type logins struct {
	*testbroker.Cluster
	admin *kadm.Client
}

func (s logins) connect(as scram.Auth) *kgo.Client {
	s.Helper()
	cl := s.First().Client(s, kgo.SASL(as.AsSha512Mechanism()), kgo.RequestRetries(0))
	s.Await(as.User+" is connected", func() bool { all, _ := reachesAll(s.T, cl); return all })
	return cl
}

func (s logins) setPassword(user, password string) scram.Auth {
	s.Helper()
	set := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
	res, err := s.admin.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{set})
	s.Check(err)
	s.Check(res.Error())
	return scram.Auth{User: user, Pass: password}
}

func (s logins) tokenOf(cl *kgo.Client) (kadm.DelegationToken, scram.Auth) {
	s.Helper()
	token, err := kadm.NewClient(cl).CreateDelegationToken(s.Context(), kadm.CreateDelegationToken{})
	s.Check(err)
	return token, scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
}

// awaitRefused waits until no broker answers a client.
func (s logins) awaitRefused(what string, cl *kgo.Client) {
	s.Helper()
	s.Await(what+" is refused", func() bool { _, some := reachesAll(s.T, cl); return !some })
}

func TestAWithdrawnPasswordOrTokenEndsItsConnectionsOnAllBrokers(t *testing.T) {
	s := logins{Cluster: testbroker.NewCluster(t)}
	s.Settings = map[string]string{"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": testbroker.ScramLogin, "delegation.token.secret.key": "s"}
	s.Stores = []*memstore.Client{s.Engine.Client(), s.Engine.Client()}
	for i, store := range s.Stores { // Start would ask them without a login
		id := int32(i + 1)
		s.Settings["broker.id"] = fmt.Sprint(id)
		s.Brokers[id] = testbroker.StartOn(t, testbroker.Config(t, s.Home(id), s.Settings), store)
	}
	store := s.Engine.Client()
	s.admin = kadm.NewClient(s.connect(scram.Auth{User: "broker", Pass: "b"}))
	al, bo, cy := s.connect(s.setPassword("al", "1")), s.connect(s.setPassword("bo", "1")), s.connect(s.setPassword("cy", "1"))
	_, ofAl := s.tokenOf(al)
	token, ofBo := s.tokenOf(bo)
	byAlsToken, byBosToken := s.connect(ofAl), s.connect(ofBo)

	s.connect(s.setPassword("bo", "2"))
	damaged := coord.Set(coord.ConfigTypePath(coord.UserConfigs)+"/cy", []byte(`{"version":1,"config":{"SCRAM-SHA-512":"?"}}`), coord.AnyVersion)
	_, err := store.Multi(t.Context(), damaged,
		coord.CreateSequential(coord.ConfigChangePrefix, []byte(`{"version":2,"entity_path":"users/cy"}`)))
	s.Check(err)
	res, err := s.admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "al", Mechanism: kadm.ScramSha512}}, nil)
	s.Check(err)
	s.Check(res.Error())
	for id, b := range s.Brokers { // the clients send nothing meanwhile, like consumers that wait for records
		s.Await(fmt.Sprint("broker ", id, " closes a connection"), func() bool {
			return strings.Contains(b.Log.String(), "credential was withdrawn")
		})
	}
	s.awaitRefused("the deleted user", al)
	s.awaitRefused("its token", byAlsToken)
	s.Await("its token is removed", func() bool {
		left, err := coord.List(t.Context(), store, coord.DelegationTokensPath)
		return err == nil && len(left) == 1
	})
	for what, cl := range map[string]*kgo.Client{"a former password": bo, "an unreadable credential": cy, "a valid token": byBosToken} {
		if all, _ := reachesAll(t, cl); !all {
			t.Errorf("a connection with %s was closed", what)
		}
	}

	_, err = kadm.NewClient(bo).ExpireDelegationToken(t.Context(), token.HMAC, time.Millisecond)
	s.Check(err)
	s.awaitRefused("an expired token", byBosToken)
}

func TestARevokedCertificateOrARemovedCAEndsItsConnections(t *testing.T) {
	t.Parallel()
	dir, ca, other := t.TempDir(), testcluster.NewCA(t), testcluster.NewCA(t)
	good, stolen, foreign := ca.Issue("good"), ca.Issue("stolen"), other.Issue("foreign")
	write := func(name string, data []byte) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path+".new", data, 0o600); err != nil || os.Rename(path+".new", path) != nil {
			t.Fatal("cannot write", path, err)
		}
		return path
	}
	revoke := func(serial *big.Int) string {
		issuer := *ca.Pair.Leaf
		issuer.KeyUsage |= x509.KeyUsageCRLSign
		list, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{Number: big.NewInt(1),
			NextUpdate:                time.Now().Add(time.Hour),
			RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: serial, RevocationTime: time.Now()}},
		}, &issuer, ca.Pair.PrivateKey.(crypto.Signer))
		if err != nil {
			t.Fatal(err)
		}
		return write("crl", list)
	}
	r := testbroker.Start(t, testbroker.Config(t, dir, map[string]string{
		"listeners": "SSL://127.0.0.1:0", "security.inter.broker.protocol": "SSL", "ssl.client.auth": "required",
		"ssl.keystore.location":   ca.Issue("broker", testport.Host).KeyStore,
		"ssl.truststore.location": write("trusted", []byte(ca.CertPEM+other.CertPEM)), "klamm.ssl.crl.location": revoke(big.NewInt(1)),
	}))
	var handshakes atomic.Int32 // of the good client
	connect := func(c testcluster.Certificate) *kgo.Client {
		config := ca.Client()
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if c.CertPEM == good.CertPEM {
				handshakes.Add(1)
			}
			return &c.Pair, nil
		}
		cl := r.Client(t, kgo.DialTLSConfig(config), kgo.RequestRetries(0))
		if err := cl.Ping(t.Context()); err != nil {
			t.Fatal(err)
		}
		return cl
	}
	kept, gone := connect(good), map[string]*kgo.Client{"CN=stolen": connect(stolen), "CN=foreign": connect(foreign)}
	_ = kept.Ping(t.Context()) // now to the broker that it has discovered
	before := handshakes.Load()
	revoke(stolen.Pair.Leaf.SerialNumber)
	write("trusted", []byte(ca.CertPEM))
	for name, cl := range gone {
		testcluster.Await(t, name+" is closed", func() (bool, string) { return cl.Ping(t.Context()) != nil, "it gets responses" })
	}
	if err := kept.Ping(t.Context()); err != nil || handshakes.Load() != before {
		t.Errorf("another connection was closed: %v\n%s", err, r.Log)
	}
}

func TestKlammsConsumersEndWithTheirUser(t *testing.T) {
	s := logins{Cluster: testbroker.NewCluster(t)}
	b := testbroker.Start(t, testbroker.Config(t, s.Dir, map[string]string{"listeners": "SASL_PLAINTEXT://127.0.0.1:0",
		"security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-512",
		"sasl.mechanism.inter.broker.protocol":                        "SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": testbroker.ScramLogin}))
	s.Brokers[1] = b
	admin := b.Client(t, kgo.SASL(scram.Auth{User: "broker", Pass: "b"}.AsSha512Mechanism()), kgo.AllowAutoTopicCreation())
	s.admin = kadm.NewClient(admin)
	s.Check(admin.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	login := kgo.SASL(s.setPassword("al", "1").AsSha512Mechanism())
	s.Await("al can log in", func() bool { return b.Client(t, login).Ping(t.Context()) == nil })

	tools, ended := b.Ops(t, login), make(chan error, 2)
	var read atomic.Int32
	go func() {
		follow := records.Read{Topic: "orders", Partition: -1, Offset: -1, Follow: true}
		ended <- records.Consume(t.Context(), tools, follow, func(*kgo.Record) bool { return read.Add(1) > 0 })
	}()
	go func() {
		member := records.GroupRead{Topic: "orders", Group: "g", FromBeginning: true, Warn: func(error) {}}
		ended <- records.ConsumeInGroup(t.Context(), tools, member, func(all []*kgo.Record) error { read.Add(int32(len(all))); return nil })
	}()
	s.Await("both have read the record", func() bool { return read.Load() == 2 })
	res, err := s.admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "al", Mechanism: kadm.ScramSha512}}, nil)
	s.Check(cmp.Or(err, res.Error()))
	s.Await("both have ended", func() bool { return len(ended) == 2 })
	for range 2 {
		if err := <-ended; !ops.Denied.Is(err) {
			t.Errorf("a consumer has ended with %v", err)
		}
	}
}
