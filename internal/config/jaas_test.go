package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

func TestJAASValuesAreReadAsTheyWereMeant(t *testing.T) {
	for written, want := range map[string]string{
		`'se"cret'`: `se"cret`, `"it's"`: "it's", `"a\"b\\c\td\101"`: "a\"b\\c\tdA", "word/* why */": "word", "word // why\n": "word", ` "a;b" `: "a;b",
		// Java refuses these.
		"1234": "1234", "/etc/a.keytab": "/etc/a.keytab", "YWJj==": "YWJj==", "p@ss!": "p@ss!", "\"two\nlines\"": "two\nlines",
	} {
		m, err := ParseLoginModule("a.B Required password=" + written + ";")
		if err != nil || m.Options["password"] != want {
			t.Errorf("%s: %q, %v", written, m.Options, err)
		}
		if again, err := ParseLoginModule(m.String()); err != nil || !cmp.Equal(again, m) {
			t.Errorf("%s is read back as %v, %v", m, again, err)
		}
	}
}

func TestFaultsOfJAASEntriesNameTheCauseAndNoSecret(t *testing.T) {
	for text, want := range map[string]string{
		`a.B required password="geheim"`:                    "the semicolon or option number 2 is missing at its end",
		`a.B password="geheim";`:                            "the word required",
		`a.B required \ password="geheim";`:                 "backslash outside quotes",
		`a.B required password="geheim;`:                    "a quote is not closed",
		`a.B required password=very geheim;`:                "the = of option number 2",
		`KafkaClient { a.B required password="geheim"; };`:  "braces of a JAAS file",
		`a.B required; a.C required password="geheim";`:     "more text follows the semicolon",
		`a.B required password=“very geheim” username="x";`: "option number 2",
	} {
		if _, err := parseJAAS(text, "a.B"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestBrokersAndToolsReadTheJAASFileOfKafkaOpts(t *testing.T) {
	file := write(t, "\uFEFF// users\r\nKafkaServer {\r\n "+plainModule+` required username="broker" password="${secret}" user_broker="${secret}" user_al='pw';
	`+scramModule+` required;
};
outer.KafkaServer { `+plainModule+` required user_bo="pw2"; };
KafkaClient { `+scramModule+` required username="al" password="pw"; };
Client { `+plainModule+` required username="zk" password="pw3"; };`)
	opts := "-Xmx1G -Dsecret=s -Djava.security.auth.login.config=" + file
	b, warnings, err := Load(write(t, `listeners=INNER://h:1,OUTER://h:2,OWN://h:3
listener.security.protocol.map=INNER:SASL_PLAINTEXT,OUTER:SASL_PLAINTEXT,OWN:SASL_PLAINTEXT
inter.broker.listener.name=INNER
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
listener.name.own.plain.sasl.jaas.config=`+plainModule+` required user_cy="pw4";
zookeeper.connect=zk:2181`), nil, []string{"KAFKA_OPTS=" + opts})
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	for listener, want := range map[string]map[string]string{"INNER": {"broker": "s", "al": "pw"}, "OUTER": {"bo": "pw2"}, "OWN": {"cy": "pw4"}} {
		if got := b.Security[listener].SASL.Logins["PLAIN"].Users; !cmp.Equal(got, want) {
			t.Errorf("%s has the users %v", listener, got)
		}
	}
	if l := b.Security["INNER"].SASL.Logins["SCRAM-SHA-256"]; l.Username != "broker" || l.Password != "s" || b.ZooKeeper.User != "zk" {
		t.Errorf("brokers log in as %+v, and at ZooKeeper as %q", l, b.ZooKeeper.User)
	}
	t.Setenv("KAFKA_OPTS", opts+" -Djavax.net.ssl.trustStore=/trust.jks")
	c, err := ParseClient(map[string]string{"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN"})
	if err != nil || c.Login.Username != "al" || c.Login.Password != "pw" || c.TLS.TrustStore.Location != "/trust.jks" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestAJAASFileIsOnlyReadWhereItIsNeeded(t *testing.T) {
	env := []string{"KAFKA_OPTS=-Djava.security.auth.login.config=/no/such/file"}
	if _, _, err := Load("", nil, env); err != nil {
		t.Error(err)
	}
	if _, _, err := Load("", []string{"zookeeper.connect=zk:2181"}, env); err == nil || !strings.Contains(err.Error(), "/no/such/file: no such file") {
		t.Error(err)
	}
}

func TestFaultsOfJAASFilesNameTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"A {\n a.B required\n p=\"geheim\"\n};":         "f, line 4: the semicolon or option number 2 is missing",
		"A {\n a.B required p=\"geheim;\n};":            "f, line 2: a quote is not closed",
		"A {\n a.B required;\n\n":                       "f, line 2: the }; of section A is missing",
		"A {};\nA {};":                                  "f, line 2: there is a second section A: join them",
		"A {\n a.B required \\\n p=geheim;\n};":         "f, line 2: it has a backslash outside quotes",
		"A {\n\n a.B required p=\"${geheim}\";\n};\n\n": "f, line 3: p has a ${name} that KAFKA_OPTS does not set",
	} {
		if _, err := ParseJAASFile("f", text, nil); err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
