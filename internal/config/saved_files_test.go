package config

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"klamm/internal/base/textfile"
)

func TestTheFirstKeyCountsInEveryEncoding(t *testing.T) {
	const text = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer \r\nbroker.rack=süd"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, saved := range []string{"\uFEFF" + text, wide, "\u00a0\u200b" + text, "# s\xfcd\n" + text} {
		b, warnings, err := Load(write(t, saved), nil, nil)
		if err != nil || len(warnings) > 0 || !b.Authorizer.Enabled || b.BrokerRack != "süd" {
			t.Errorf("%q: %v, %v", saved, warnings, err)
		}
	}
}

func TestOnlyCommentsMayBeInAnotherEncoding(t *testing.T) {
	if got, err := ParseProperties("# gr\xf6\xdfe\n! \xe4\na=größe\nb=\\u00e4"); got["a"] != "größe" || got["b"] != "ä" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	for _, text := range []string{"\npassword=geheim\xe4", "\npassword=geheim\\\n#\xe4", "\n\xe4=geheim"} {
		_, err := ParseProperties(text)
		if !errors.Is(err, textfile.ErrNotUTF8) || !strings.HasPrefix(err.Error(), "line 2: ") || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%q: %v", text, err)
		}
	}
	jaas := func(password string) (JAASFile, error) {
		text := "/* gr\xf6\xdfe */ Client { // \xe4\n a.B required password=\"" + password + "\"; };"
		return systemProperties{jaasFileProperty: write(t, text)}.jaasFile()
	}
	if f, err := jaas("pä"); err != nil || f["Client"][0].Options["password"] != "pä" {
		t.Errorf("%v, %v", f, err)
	}
	if _, err := jaas("p\xe4"); !errors.Is(err, textfile.ErrNotUTF8) || !strings.Contains(err.Error(), ", line 2: ") {
		t.Error(err)
	}
}

func TestLinesThatAreProbablyNotMeantAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"num.partitions=2\n\nnum.partitions=3":                          "line 3: num.partitions is set again, so its value in line 1 is ignored",
		"\nlog.dirs=/data # the fast disk":                              "line 2: the text from # on is part of the value of log.dirs",
		"broker.rack=a\\ \nb":                                           "line 1: white space follows the backslash",
		"sasl.jaas.config=a.B \\\n required \\ \n password=\"geheim\";": "line 2: white space follows the backslash",
		"ssl.keystore.key=x\n" + strings.Repeat("geheim", 10):           "an unknown key is ignored (server.properties:2)",
		"web.mask=orders:card # PCI":                                    "is not of the form topic:field",
		"web.mask=orders:card users:mail":                               "is not of the form topic:field",
		"web.mask=orders: card":                                         "is not of the form topic:field",
		`web.mask="orders:card"`:                                        "is not of the form topic:field",
		"web.mask=orders:$.card":                                        "would hide nothing",
	} {
		_, warnings, err := Load(write(t, text), nil, nil)
		got := ""
		for _, w := range warnings {
			got += w.Message + "\n"
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || strings.Contains(got, "geheim") {
			t.Errorf("%q: %s lacks %q", text, got, want)
		}
	}
	if _, _, err := Load(write(t, "web.mask=ord*:card.*, users:first name,*:dc:creator"), nil, nil); err != nil {
		t.Error(err)
	}
}

func TestClientsOfSASLNeedNoCertificateByTheGeneralKey(t *testing.T) {
	b, warnings, err := FromProperties(over(map[string]string{"listeners": "SASL_SSL://h:1,SSL://h:2", "ssl.client.auth": "required"}))
	if err != nil {
		t.Fatal(err)
	}
	if b.Security["SASL_SSL"].TLS.ClientAuth != "none" || b.Security["SSL"].TLS.ClientAuth != "required" ||
		len(warnings) != 1 || !strings.Contains(warnings[0].Message, "set listener.name.sasl_ssl.ssl.client.auth") {
		t.Error(b.Security["SASL_SSL"].TLS, warnings)
	}
}

func TestMistypedKeysOfClientsGetASuggestion(t *testing.T) {
	for text, want := range map[string][]string{
		"security.protocl=SSL\nssl.truststore.location=/t": {"unknown key security.protocl is ignored; did you mean security.protocol?"},
		"security.protocol=SASL_SSL\nsasl.username=a":      {"unknown key sasl.username is ignored; did you mean sasl.jaas.config?"},
		"sasl.mechanism=PLAIN":                             {"sasl.mechanism has no effect, and the connection has neither TLS nor authentication, because security.protocol is not set"},
		"group.id=g\nclient.rack=r\nacks=all\nclient.dns.lookup=x\nsession.timeout.ms=1\nschema.registry.url=u\nrequest.timeout.ms=1\nconnections.max.idle.ms=1\nretry.backoff.ms=1\nretry.backoff.max.ms=1": nil,
	} {
		props, _ := ParseProperties(text)
		if got := ClientWarnings(props); !slices.Equal(got, want) {
			t.Errorf("%q: %q", text, got)
		}
	}
}
