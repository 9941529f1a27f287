//go:build interop

package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"klamm/internal/base/textfile"
	"klamm/internal/config"
	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"
)

// question is an input for Oracle.java, and klamm's answer to it.
type question struct {
	kind, first, second string
	ours                []string
	err                 error
	// needed is set if klamm must accept the input although Kafka may refuse it, and wrong if both must refuse it.
	needed, wrong bool
}

// klamm accepts all that Kafka accepts, except for names and values in ISO 8859-1, with the same meaning.
func TestTextHasTheMeaningThatItHasInKafka(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	questions := slices.Concat(properties(r), entries(r), jaasFiles(t, r), rules(r), subjects(t, r), providers(t), stores(t))
	var input strings.Builder
	for _, q := range questions {
		fmt.Fprintf(&input, "%s\t%s\t%s\n", q.kind, base64.StdEncoding.EncodeToString([]byte(q.first)), base64.StdEncoding.EncodeToString([]byte(q.second)))
	}
	cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-Dsecret=s3", "-cp", filepath.Join(testcluster.Jars(t, "3.9.1"), "*"), "Oracle.java")
	answers := strings.Split(strings.TrimSuffix(run(t, cmd, input.String()), "\n"), "\n")
	if len(answers) != len(questions) {
		t.Fatalf("%d answers to %d questions", len(answers), len(questions))
	}
	asked, accepted, failed := map[string]int{}, map[string]int{}, map[string]int{}
	for i, q := range questions {
		fields := strings.Split(answers[i], "\t")
		var want []string
		for _, f := range fields[1:] {
			text, _ := base64.StdEncoding.DecodeString(f)
			want = append(want, string(text))
		}
		asked[q.kind]++
		ok := fields[0] == "ok"
		if ok {
			accepted[q.kind]++
		}
		if q.kind == "tls" {
			want = slices.DeleteFunc(want, lacking)
		}
		// klamm guesses no encoding. If it accepts such a file, as with the byte in a comment, the meaning must be Kafka's.
		if errors.Is(q.err, textfile.ErrNotUTF8) && !utf8.ValidString(q.first) {
			continue
		}
		if ok && (q.err != nil || !slices.Equal(q.ours, want)) || q.needed && q.err != nil || q.wrong && (ok || q.err == nil) {
			if failed[q.kind]++; failed[q.kind] <= 10 {
				t.Errorf("%s %.700q %q:\nklamm: %q, %v\nKafka: %s %q", q.kind, q.first, q.second, q.ours, q.err, fields[0], want)
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(asked)) {
		t.Logf("%s: Kafka accepts %d of %d inputs; %d differences", kind, accepted[kind], asked[kind], failed[kind])
		if accepted[kind] < asked[kind]/10 {
			t.Errorf("%s: too few inputs are valid for a comparison", kind)
		}
	}
}

func run(t *testing.T, cmd *exec.Cmd, input string) string {
	t.Helper()
	var log strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s\n%s", cmd.Args, err, &log, out)
	}
	return string(out)
}

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// join returns up to n choices in a row.
func join(r *rand.Rand, n int, choices ...string) (text string) {
	for range r.IntN(n + 1) {
		text += pick(r, choices...)
	}
	return text
}

func pairs(m map[string]string) (out []string) {
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, k, m[k])
	}
	return out
}

// properties has no UTF-8, which Kafka's brokers and tools misread as ISO 8859-1.
func properties(r *rand.Rand) (out []question) {
	for range 5000 {
		text := join(r, 14, "a", "key", "b.c", "=", "=", ":", " ", "\t", "\f", "\n", "\n", "\r\n", "\r", `\`, "\\\n", "\\\r\n", `\\`, "#", "!", `\u00e4`, `\u12`, `\t`, `\=`, `\ `, "\xfc", `"`)
		// Java takes a last line with only a backslash for an empty key, which no setting has.
		text += "\nlast=1"
		m, err := config.ParseProperties(text)
		out = append(out, question{kind: "properties", first: text, ours: pairs(m), err: err})
	}
	return out
}

func module(r *rand.Rand) string {
	space := func() string {
		return pick(r, " ", " ", " ", " ", "\n  ", "\t", "\r\n", " /* c; */ ", " // c\n", " / c\n")
	}
	word := func() string {
		if r.IntN(3) == 0 {
			return pick(r, "user_al", "password", "a.b-c", "$x", "größe", "true") + join(r, 1, "1", "_", "-", "@", "/", "=")
		}
		quote := pick(r, `"`, `"`, `"`, `'`)
		return quote + join(r, 4, "a", " ", ";", "=", "/*", "//", "#", "ü", `\"`, `\'`, `\\`, `\n`, `\q`, `\101`, `\477`, `\18`, "${secret}", "${/}", "$", "}") + quote
	}
	text := pick(r, "a.b.Module", "a.B$C", `"a.B"`) + space() + pick(r, "required", "REQUIRED", "optional", "Sufficient", "requisite")
	for range r.IntN(4) {
		text += space() + word() + pick(r, "=", "=", " = ") + word()
	}
	return text + pick(r, ";", ";", ";", ";", " ;", ";\n", "; // c", "", ";;")
}

func entries(r *rand.Rand) (out []question) {
	for range 4000 {
		text := module(r)
		m, err := config.ParseLoginModule(text)
		out = append(out, question{kind: "entry", first: text, ours: append([]string{m.Class}, pairs(m.Options)...), err: err})
	}
	return out
}

func jaasFiles(t *testing.T, r *rand.Rand) (out []question) {
	dir := t.TempDir()
	for i := range 1500 {
		text := join(r, 1, "/* licence\n * text */\n", "// c\n", "Client {};\n", "Client { a.B required; };") +
			pick(r, "KafkaServer", "KafkaServer", `"KafkaServer"`, "sasl_ssl.KafkaServer") + pick(r, " {\n", "{", "\n{\n") +
			module(r) + join(r, 1, "\n"+module(r)) + pick(r, "\n};", "\n};\n", "\r\n} ;\r\n", "\n}")
		path := filepath.Join(dir, fmt.Sprint(i))
		write(t, path, text)
		f, err := config.ParseJAASFile(text, text, map[string]string{"secret": "s3"})
		q := question{kind: "file", first: path, second: "KafkaServer", err: err}
		for _, m := range f[q.second] {
			q.ours = append(append(q.ours, m.Class), pairs(m.Options)...)
		}
		out = append(out, q)
	}
	return out
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func rules(r *rand.Rand) (out []question) {
	rule := func() string {
		return "RULE:" + pick(r, `^CN=(.*?),OU=(.*?),.*$`, `^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$`, `CN=(.*?)`, `.*`, `(.*)`, `^CN=([^,]*)(,.*|$)`, `(?i)^cn=(?<n>\w+).*`,
			`^CN=(\p{Alpha}+)\/(\S+)$`, `^CN=(.*)\\,(.*)$`, `\QCN=\E(a)?.*`, `^O=(\d{1,3})`) + "/" +
			join(r, 3, "$1", "$1", "$2", "$0", "$12", "@", "_x", `\/`, `\$`, ",", "${n}") + "/" + pick(r, "", "", "L", "U", "L/", " x")
	}
	for range 4000 {
		text := join(r, 2, rule()+",", rule()+" , ", ",", "junk,", "RULE:a,") + pick(r, "DEFAULT", rule(), rule()+",\nDEFAULT", " DEFAULT ,")
		q := question{kind: "rules", first: text, second: pick(r, "CN=Al,OU=Ops,O=x", "CN=a", "CN=ab/c", `CN=Doe\, J`, "O=12", "OU=x,CN=kafka.example.org", "CN=Jörg")}
		m, err := certs.ParseMapper(text)
		if q.err = err; err == nil {
			name, err := m.Name(q.second)
			q.ours, q.err = []string{name}, err
		}
		out = append(out, q)
	}
	return out
}

func providers(t *testing.T) (out []question) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "p"), "a=one\nb\\:c = größe \nempty=\nref=${env:ORACLE_SECRET}\nlong=x\\\n  y\r\n")
	write(t, filepath.Join(dir, "secret"), "s$1\\x\n")
	t.Setenv("ORACLE_SECRET", "from env")
	const classes = "org.apache.kafka.common.config.provider."
	for _, value := range []string{
		"${file:D/p:a}", "${file:D/p:b:c}", "<${file:D/p:empty}>", "${file:D/p:ref}", "${file:D/p:long}-${file:D/p:a}", "${dir:D:secret}", "${env:ORACLE_SECRET}",
		"$${env:ORACLE_SECRET}}", "${vault:a:b}", "${ORACLE_SECRET}", "${file:D/p:a", "${:}",
	} {
		text := "config.providers=file,dir,env\nconfig.providers.file.class=" + classes + "FileConfigProvider\nconfig.providers.dir.class=" + classes +
			"DirectoryConfigProvider\nconfig.providers.env.class=" + classes + "EnvVarConfigProvider\nconfig.providers.file.param.allowed.paths=" + dir +
			"\nbroker.rack=" + strings.NewReplacer("D/", dir+"/", ":D:", ":"+dir+":").Replace(value)
		write(t, filepath.Join(dir, "server.properties"), text)
		b, _, err := config.Load(filepath.Join(dir, "server.properties"), nil, nil)
		q := question{kind: "providers", first: text, second: "broker.rack", err: err}
		if err == nil {
			q.ours = []string{b.BrokerRack}
		}
		out = append(out, q)
	}
	return out
}
