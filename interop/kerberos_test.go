//go:build interop

package interop

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// realm is a Kerberos realm with a KDC of MIT's release.
type realm struct {
	t   *testing.T
	dir string
}

const (
	realmName    = "KLAMM.TEST"
	keytabModule = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
)

func startRealm(t *testing.T) *realm {
	t.Helper()
	r := &realm{t, t.TempDir()}
	addr := testport.Address(t)
	files := map[string]string{
		"krb5.conf": "[libdefaults]\ndefault_realm = " + realmName + "\ndns_canonicalize_hostname = false\nrdns = false\ndns_lookup_kdc = false\n" +
			"[realms]\n" + realmName + " = {\nkdc = " + addr + "\n}\n",
		"kdc.conf": fmt.Sprintf("[kdcdefaults]\nkdc_listen = %[1]s\nkdc_tcp_listen = %[1]s\n[realms]\n%[2]s = {\ndatabase_name = %[3]s/principal\nkey_stash_file = %[3]s/stash\n"+
			"acl_file = %[3]s/acl\nmax_life = 1h\n}\n", addr, realmName, r.dir),
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("KRB5_CONFIG", filepath.Join(r.dir, "krb5.conf"))
	t.Setenv("KRB5_KDC_PROFILE", filepath.Join(r.dir, "kdc.conf"))
	t.Setenv("KRB5CCNAME", filepath.Join(r.dir, "tickets"))
	command(t, "/usr/sbin/kdb5_util", "create", "-s", "-P", "master").ok(t)
	testcluster.NewNode(t, "the KDC").Exec("/usr/sbin/krb5kdc", "-n")
	testcluster.Await(t, "the KDC answers", func() (bool, string) {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			err = c.Close()
		}
		return err == nil, errText(err)
	})
	return r
}

// keytab makes a principal, and returns the file with its keys.
func (r *realm) keytab(principal string) string {
	r.t.Helper()
	file := filepath.Join(r.dir, strings.ReplaceAll(principal, "/", "-")+".keytab")
	command(r.t, "/usr/sbin/kadmin.local", "addprinc", "+requires_preauth", "-randkey", principal).ok(r.t)
	command(r.t, "/usr/sbin/kadmin.local", "ktadd", "-k", file, principal).ok(r.t)
	if _, err := os.Stat(file); err != nil {
		r.t.Fatal(err)
	}
	return file
}

// Java's and MIT's GSSAPI differ: only the latter, in librdkafka, demands that the broker proves its identity. The
// broker is localhost, because Java clients ask for a ticket for the name of an address.
func TestClientsLogInWithKerberos(t *testing.T) {
	r := startRealm(t)
	b := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,KERBEROS://localhost:0", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,KERBEROS:SASL_PLAINTEXT", "sasl.kerberos.service.name=kafka",
		"listener.name.kerberos.gssapi.sasl.jaas.config="+keytabModule+`keyTab="`+r.keytab("kafka/localhost")+`" principal="kafka/localhost@`+realmName+`";`,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:java;User:librdkafka")
	addr := b.Listener("KERBEROS")

	t.Run("Java", func(t *testing.T) {
		config := filepath.Join(r.dir, "client.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n" +
			"sasl.jaas.config=" + keytabModule + `keyTab="` + r.keytab("java/admin") + `" principal="java/admin@` + realmName + `";` + "\n"
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("JAVA_TOOL_OPTIONS", "-Djava.security.krb5.conf="+os.Getenv("KRB5_CONFIG"))
		k := newKafkaTools(t, testcluster.Installed(t, "KAFKA_JARS_3_9_1"), b, false)
		k.run("", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", addr, "--command-config", config, "--create", "--topic", "t").ok(t)
	})
	t.Run("librdkafka", func(t *testing.T) {
		login := func(principal string) []string {
			return []string{"-b", addr, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanisms=GSSAPI", "-X", "sasl.kerberos.service.name=kafka",
				"-X", "sasl.kerberos.principal=" + principal + "@" + realmName, "-X", "sasl.kerberos.keytab=" + r.keytab(principal)}
		}
		user := login("librdkafka")
		commandInput(t, "value\n", "kcat", append(user, "-P", "-t", "t")...).ok(t)
		if got := command(t, "kcat", append(user, "-C", "-t", "t", "-e", "-q", "-o", "beginning")...).ok(t); got != "value\n" {
			t.Errorf("read %q", got)
		}
		if got := command(t, "kcat", append(login("stranger"), "-L", "-t", "t")...); !strings.Contains(got.stdout+got.stderr, "authorization failed") {
			t.Errorf("a user without permissions gets %+v", got)
		}
	})
}

// Each kind of broker leads one partition and follows the other, so records are only acknowledged if both can log in.
func TestBrokersAndCommandsLogInWithKerberos(t *testing.T) {
	r, z := startRealm(t), testcluster.StartZooKeeper(t)
	t.Setenv("JAVA_TOOL_OPTIONS", "-Djava.security.krb5.conf="+os.Getenv("KRB5_CONFIG"))
	entry := keytabModule + `keyTab="` + r.keytab("kafka/localhost") + `" principal="kafka/localhost@` + realmName + `";`
	var port string
	for i, program := range []testcluster.Program{testcluster.Klamm, testcluster.Kafka3} {
		_, port, _ = net.SplitHostPort(testport.Address(t))
		b := newBroker(t, fmt.Sprint("broker.id=", i+1), "zookeeper.connect="+z.Addr, "inter.broker.protocol.version=3.9", "min.insync.replicas=2",
			"listeners=SASL_PLAINTEXT://localhost:"+port, "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.kerberos.service.name=kafka",
			"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+entry, "log.cleaner.enable=false")
		b.become(program)
		b.Start()
	}
	with := func(host, jaas string, args ...string) []string {
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.jaas.config="+jaas+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return append(args, "--bootstrap-server", net.JoinHostPort(host, port), "--command-config", file)
	}
	command(t, testcluster.Binary(), with("localhost", entry, "topics", "--create", "--topic", "t", "--replica-assignment", "1:2,2:1")...).ok(t)
	testcluster.Await(t, "Kafka's broker knows the topic", func() (bool, string) {
		got := command(t, testcluster.Binary(), with("localhost", entry, "produce", "t", "first", "--partition", "1")...)
		return got.exit == 0, got.stderr
	})
	if got := command(t, testcluster.Binary(), with("localhost", "", "topic", "list")...); !strings.Contains(got.stderr, "kinit") {
		t.Errorf("without tickets: %+v", got)
	}
	command(t, "kinit", "-k", "-t", r.keytab("alice"), "alice").ok(t)
	for _, partition := range []string{"0", "1"} {
		commandInput(t, "value\n", testcluster.Binary(), with("localhost", "", "produce", "t", "--partition", partition)...).ok(t)
	}
	got := command(t, testcluster.Binary(), with("127.0.0.1", "", "topic", "list")...)
	if t.Log(got.stderr); !strings.Contains(got.stderr, "kafka/127.0.0.1@"+realmName) {
		t.Errorf("with an address instead of the principal's host: %+v", got)
	}
}

// The file has what Fedora ships and what guides add, and the broker's login is in a JAAS file.
func TestCommandsLogInWithTheFilesThatKinitReads(t *testing.T) {
	r := startRealm(t)
	keytab, more, jaas := r.keytab("kafka/localhost"), filepath.Join(r.dir, "krb5.conf.d"), filepath.Join(r.dir, "jaas.conf")
	stock, client := filepath.Join(r.dir, "stock.conf"), filepath.Join(r.dir, "client.properties")
	if err := os.Mkdir(more, 0o700); err != nil {
		t.Fatal(err)
	}
	for file, text := range map[string]string{
		filepath.Join(more, "ours"): "include " + os.Getenv("KRB5_CONFIG") + "\n",
		stock: "[libdefaults]\ndns_canonicalize_hostname = fallback\nnoaddresses = false\nextra_addresses = 127.0.0.1\n" +
			"default_tkt_enctypes = aes256-cts,aes128-cts\ndefault_tgs_enctypes = DEFAULT\nincludedir " + more + "\n",
		jaas:   "KafkaServer {\n  " + keytabModule + `keyTab="` + keytab + `" principal="kafka/localhost@` + realmName + "\";\n};\n",
		client: "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	alice := r.keytab("alice")
	t.Setenv("KRB5_CONFIG", stock)
	t.Setenv("JAVA_TOOL_OPTIONS", "-Djava.security.auth.login.config="+jaas)
	_, port, _ := net.SplitHostPort(testport.Address(t))
	newBroker(t, "broker.id=1", "listeners=SASL_PLAINTEXT://localhost:"+port, "security.inter.broker.protocol=SASL_PLAINTEXT").Start()
	command(t, "kinit", "-k", "-t", alice, "alice").ok(t)
	command(t, testcluster.Binary(), "topic", "create", "t", "-b", "localhost:"+port, "--command-config", client).ok(t)
}
