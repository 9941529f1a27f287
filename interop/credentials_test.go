//go:build interop

package interop

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/clientprops"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// These tests show the same credentials to klamm and to Kafka 4.4. "Differences from Kafka" in
// docs/reference/security.md lists each case that is not accepted or refused by both.

// verdict says who accepts a credential.
type verdict string

const (
	both      verdict = "both"
	neither   verdict = "neither"
	onlyKafka verdict = "only Kafka"
	onlyKlamm verdict = "only klamm"
)

func verdictOf(klamm, kafka bool) verdict {
	switch {
	case klamm && kafka:
		return both
	case klamm:
		return onlyKlamm
	case kafka:
		return onlyKafka
	}
	return neither
}

// twins are a klamm and a Kafka with the same settings.
type twins struct {
	t            *testing.T
	klamm, kafka *broker
	addrs        map[*broker]map[string]string // by listener
}

// startTwins starts both with listeners of some protocols, by name, and with options for Kafka's JVM.
func startTwins(t *testing.T, protocols map[string]string, jvm []string, settings ...string) *twins {
	t.Helper()
	w := &twins{t: t, klamm: newBroker(t), kafka: newBroker(t), addrs: map[*broker]map[string]string{}}
	for _, b := range []*broker{w.klamm, w.kafka} {
		quorum := testport.Address(t)
		listeners, mapped := "PLAINTEXT://"+b.Addr+",CONTROLLER://"+quorum, "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
		w.addrs[b] = map[string]string{}
		for _, name := range slices.Sorted(maps.Keys(protocols)) {
			_, port, _ := net.SplitHostPort(testport.Address(t))
			w.addrs[b][name] = "localhost:" + port // Kerberos needs a name
			listeners, mapped = listeners+","+name+"://localhost:"+port, mapped+","+name+":"+protocols[name]
		}
		b.Set("process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@"+quorum,
			"controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT", "listeners="+listeners,
			"listener.security.protocol.map="+mapped, "delegation.token.secret.key=a secret", "log.cleaner.enable=false")
		b.Set(settings...)
	}
	w.kafka.become(testcluster.Kafka4)
	w.kafka.JVM = jvm
	format := append(testcluster.JavaOptions(testcluster.Jars(t, testcluster.Kafka4)), "kafka.tools.StorageTool", "format",
		"--cluster-id", "AAAAAAAAAAAAAAAAAAAAAg", "--config", w.kafka.Config())
	command(t, "java", format...).ok(t)
	testcluster.StartAll(w.klamm.Broker, w.kafka.Broker)
	return w
}

// principal authenticates, and returns the client's principal. The owner of a new delegation token shows it.
func principal(ctx context.Context, addr string, login ...kgo.Opt) (string, error) {
	cl, err := kgo.NewClient(append(slices.Clone(login), kgo.SeedBrokers(addr))...)
	if err != nil {
		return "", err
	}
	defer cl.Close()
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.MaxLifetimeMillis = -1
	resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil {
		return "", err
	}
	return resp.PrincipalType + ":" + resp.PrincipalName, kerr.ErrorForCode(resp.ErrorCode)
}

// compare checks who accepts a client, and that it has the same principal on both.
func (w *twins) compare(fact, listener string, want verdict, login ...kgo.Opt) {
	w.t.Helper()
	ours, errOurs := principal(w.t.Context(), w.addrs[w.klamm][listener], login...)
	theirs, errTheirs := principal(w.t.Context(), w.addrs[w.kafka][listener], login...)
	got := verdictOf(errOurs == nil, errTheirs == nil)
	if got != want || got == both && ours != theirs {
		w.t.Errorf("%s is accepted by %s, want %s\nklamm: %q, %v\nKafka: %q, %v", fact, got, want, ours, errOurs, theirs, errTheirs)
	}
}

func TestPasswordsAndNamesWorkAsInKafka(t *testing.T) {
	const security = "org.apache.kafka.common.security."
	w := startTwins(t, map[string]string{"SASL": "SASL_PLAINTEXT"}, nil,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"listener.name.sasl.scram-sha-256.sasl.jaas.config="+security+"scram.ScramLoginModule required;",
		"listener.name.sasl.plain.sasl.jaas.config="+security+`plain.PlainLoginModule required user_a="p" `+
			`"user_a@b/c d"=" p=,; " "user_j\u00f6rg"="gr\u00f6\u00dfe";`)
	for user, password := range map[string]string{"a": "p", "a@b/c d": " p=,; ", "jörg": "größe"} {
		w.compare("PLAIN for "+user, "SASL", both, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	}
	w.compare("PLAIN with its own authorization id", "SASL", both, kgo.SASL(plain.Auth{Zid: "a", User: "a", Pass: "p"}.AsMechanism()))
	w.compare("PLAIN for another user", "SASL", neither, kgo.SASL(plain.Auth{Zid: "b", User: "a", Pass: "p"}.AsMechanism()))

	const password = "größe\u00a0,= Ⅳ" // SASLprep would change it
	users := map[string]verdict{"CN=a,O=b": both, "a b": both, "team/app": both, "a%2Fb+c~*": both, "a:b@c": both,
		`DOMAIN\a`: both, "..": onlyKafka, "<default>": both, "jörg": onlyKlamm}
	for _, b := range []*broker{w.klamm, w.kafka} {
		cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		var all []kadm.UpsertSCRAM
		for user := range users {
			all = append(all, kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password})
		}
		last := kadm.UpsertSCRAM{User: "last", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}
		for _, upserts := range [][]kadm.UpsertSCRAM{all, {last}} {
			if _, err := kadm.NewClient(cl).AlterUserSCRAMs(t.Context(), nil, upserts); err != nil {
				t.Fatal(err)
			}
		}
		testcluster.AwaitNil(t, "the broker knows the users", func() error {
			_, err := principal(t.Context(), w.addrs[b]["SASL"], kgo.SASL(scram.Auth{User: "last", Pass: password}.AsSha256Mechanism()))
			return err
		})
		acls := kadm.NewACLs().Groups("shop/billing", "/").TransactionalIDs("a//b/").Allow("User:a").
			Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternPrefixed)
		created, err := kadm.NewClient(cl).CreateACLs(t.Context(), acls)
		if err != nil || len(created) != 3 || slices.ContainsFunc(created, func(r kadm.CreateACLsResult) bool { return r.Err != nil }) {
			t.Errorf("%s: ACLs for names with a slash: %+v, %v", b.Name, created, err)
		}
	}
	for user, want := range users {
		w.compare("SCRAM for "+user, "SASL", want, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	}
	own := scram.Auth{Zid: "a b", User: "a b", Pass: password}
	w.compare("SCRAM with its own authorization id", "SASL", both, kgo.SASL(own.AsSha256Mechanism()))
}

func TestKeytabsWorkAsInKafka(t *testing.T) {
	r := startRealm(t)
	const service = "kafka/localhost"
	keytab := r.keytab(service)
	keys, err := os.ReadFile(keytab)
	if err != nil {
		t.Fatal(err)
	}
	other, err := os.ReadFile(r.keytab("other/localhost"))
	if err != nil {
		t.Fatal(err)
	}
	write := func(parts ...[]byte) string {
		file := filepath.Join(t.TempDir(), "keytab")
		if err := os.WriteFile(file, slices.Concat(parts...), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	const header = 2                                                                // bytes of the format's version
	hole := append(binary.BigEndian.AppendUint32(nil, -uint32(len(keys))), keys...) // as a removed entry leaves it
	full := service + "@" + realmName
	protocols, settings := map[string]string{}, []string{"sasl.kerberos.service.name=kafka"}
	for name, entry := range map[string][2]string{
		"USUAL":   {keytab, full},
		"NOREALM": {keytab, service},
		"PREFIX":  {"FILE:" + keytab, full},
		"MERGED":  {write(other, keys[header:]), full},
		"HOLE":    {write(keys[:header], hole, keys[header:]), full},
		"ZEROS":   {write(keys, make([]byte, 4)), full},
	} {
		protocols[name] = "SASL_PLAINTEXT"
		settings = append(settings, fmt.Sprintf("listener.name.%s.gssapi.sasl.jaas.config=%skeyTab=%q principal=%q;",
			strings.ToLower(name), keytabModule, entry[0], entry[1]))
	}
	w := startTwins(t, protocols, []string{"-Djava.security.krb5.conf=" + os.Getenv("KRB5_CONFIG")}, settings...)
	login := func(principal string) []kgo.Opt {
		opts, _, err := clientprops.Connection(map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI",
			"sasl.jaas.config": fmt.Sprintf("%skeyTab=%q principal=%q;", keytabModule, r.keytab(principal), principal)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return opts
	}
	alice := login("alice")
	for name := range protocols {
		w.compare("a ticket for the keytab "+name, name, both, alice...)
	}
	for principal, want := range map[string]verdict{"Bob.B-b": both, "HOST$": both, "app/host.test": both, "a/b/c": neither} {
		w.compare("the ticket of "+principal, "USUAL", want, login(principal)...)
	}
}
