package config

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/testkit/fuzz"
)

func TestPropertiesFollowJavasRules(t *testing.T) {
	text := "# comment\n! comment\n\n  a=1\nb = 2\nc: 3\nd 4\ne\nf=\n=g\n" +
		"long=one,\\\n    two,\\\n\tthree\n# no continuation \\\nk\\=x\\:y\\ z = v\\=w\n" +
		"esc=\\t\\u0041\\u00e9\\ud83d\\ude00\\q\\\\\nwin=path\r\nmac=1\rlast=end\\"
	got, _, err := parseProperties("", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	want := []property{
		{"a", "1", 4}, {"b", "2", 5}, {"c", "3", 6}, {"d", "4", 7}, {"e", "", 8}, {"f", "", 9}, {"", "g", 10},
		{"long", "one,two,three", 11}, {"k=x:y z", "v=w", 15}, {"esc", "\tAé😀q\\", 16}, {"win", "path", 17}, {"mac", "1", 18}, {"last", "end", 19},
	}
	if d := cmp.Diff(want, got, cmp.AllowUnexported(property{})); d != "" {
		t.Error(d)
	}
}

func TestAMalformedUnicodeEscapeNamesItsLine(t *testing.T) {
	_, err := ParseProperties("a=1\nb=\\u12x4\n")
	if err == nil || err.Error() != "line 2: "+errEscape.Error() {
		t.Error(err)
	}
}

func FuzzProperties(f *testing.F) {
	f.Add("a=1\\\n b:\\u0041")
	for _, d := range slices.Concat(BrokerKeys(), TopicKeys()) {
		f.Add(d.Name + "=" + d.Default)
	}
	f.Add(`listeners=SASL_SSL://:1
		inter.broker.listener.name=SASL_SSL
		security.protocol=SASL_SSL
		sasl.mechanism=PLAIN
		sasl.enabled.mechanisms=PLAIN,OAUTHBEARER,GSSAPI
		sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password=b user_c="d";
		listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`)
	f.Add("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:a;User:b\nmax.connections.per.ip.overrides=a:1,[::1]:2")
	f.Add("broker.id=1\netcd.cluster=1@a:1,2@b:2\nleader.replication.throttled.replicas=0:1,2:3")
	static, _, err := FromProperties(map[string]string{"broker.id": "1"})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(text))
		_, _ = ParseJAASFile("", text, nil)
		props, _, err := parseProperties("", []byte(text))
		if err != nil {
			return
		}
		set := map[string]string{}
		for _, p := range props {
			set[p.key] = p.value
		}
		_, _, _ = FromProperties(set)
		_, _ = ParseClient(set)
		ClientWarnings(set)
		// Clients send such settings in requests.
		sent := map[string]*string{}
		for key, value := range set {
			sent[key] = &value
		}
		d := NewDynamic(static)
		if valid, err := d.ValidateTopic(sent); err == nil {
			d.ApplyTopic("t", valid)
		}
		if valid, err := d.ValidateBroker(sent, true); err == nil {
			d.ApplyBroker(valid)
		}
	})
}
