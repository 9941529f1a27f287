//go:build interop

// Package config compares klamm's table of keys, and its readers of files and values, with Apache Kafka's own classes.
package config

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

// facts runs the printer and returns its lines by kind.
func facts(t *testing.T) map[string][][]string {
	t.Helper()
	dir, classPath := t.TempDir(), filepath.Join(testcluster.Jars(t, "3.9.1"), "*")
	if out, err := exec.Command("javac", "-nowarn", "-cp", classPath, "-d", dir, "ConfigPrinter.java").CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	out, err := exec.Command("java", "-cp", classPath+":"+dir, "ConfigPrinter").Output()
	if err != nil {
		t.Fatalf("java: %v", err)
	}
	byKind := map[string][][]string{}
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		byKind[f[0]] = append(byKind[f[0]], f[1:])
	}
	return byKind
}

func TestKeysHaveKafkasTypesAndDefaults(t *testing.T) {
	byKind := facts(t)
	older := slices.DeleteFunc(slices.Clone(config.BrokerKeys()), func(d *config.Definition) bool { return d.Kafka4 })
	compareKeys(t, "broker", slices.DeleteFunc(slices.Clone(byKind["broker"]), isOfKafka4), older)
	compareKeys(t, "topic", byKind["topic"], slices.DeleteFunc(slices.Clone(config.TopicKeys()),
		func(d *config.Definition) bool { return d.Kafka4 || config.IsSchemaValidationKey(d.Name) }))
	for _, fact := range byKind["broker"] {
		checkAccountedFor(t, "broker", fact)
	}
	compareModes(t, byKind)
	compareSynonyms(t, byKind["synonyms"])
}

func isOfKafka4(fact []string) bool {
	d, ok := config.LookupBroker(fact[0])
	return ok && d.Kafka4
}

func TestEveryKeyOfKafka4WorksOrHasAReason(t *testing.T) {
	out, err := exec.Command("java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(testcluster.Jars(t, "4.4.0"), "*"), "Kafka4Keys.java").Output()
	if err != nil {
		t.Fatalf("java: %v", err)
	}
	var brokers, topics, groups [][]string
	defaults := map[string]string{}
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		checkAccountedFor(t, f[0], f[1:])
		if f[0] == "topic" && config.IsTopicKeyOfKafka4(f[1]) {
			topics = append(topics, f[1:])
		}
		if f[0] == "broker" {
			defaults[f[1]] = strings.TrimPrefix(f[3], `\N`)
		}
		if _, ours := config.LookupGroup(f[1]); f[0] == "group" && ours {
			groups = append(groups, f[1:])
		} else if f[0] == "broker" && isOfKafka4(f[1:]) {
			brokers = append(brokers, f[1:])
		}
	}
	compareKeys(t, "broker", brokers, slices.DeleteFunc(slices.Clone(config.BrokerKeys()), func(d *config.Definition) bool { return !d.Kafka4 }))
	compareKeys(t, "topic", topics,
		slices.DeleteFunc(slices.Clone(config.TopicKeys()), func(d *config.Definition) bool { return !d.Kafka4 }))
	compareKeys(t, "group", groups, config.GroupKeys())
	compareWithMigration(t, defaults)
}

// checkAccountedFor checks that a public key of Kafka has an effect in klamm, or a reason why not.
func checkAccountedFor(t *testing.T, kind string, fact []string) {
	t.Helper()
	key, isInternal := fact[0], fact[4] == "true"
	_, known := config.LookupTopic(key)
	switch kind {
	case "broker":
		_, defined := config.LookupBroker(key)
		less := config.Shortfall(key)
		known = strings.Contains(less, ": ") || less == "" && (defined || config.IsReadAtStart(key))
	case "group":
		_, known = config.LookupGroup(key)
	}
	if !known && !isInternal {
		t.Errorf("the %s key %s has no effect, and no reason in gaps.go", kind, key)
	}
}

// compareWithMigration checks what a migration assumes about Kafka 4, for each key with an effect in klamm.
func compareWithMigration(t *testing.T, defaults map[string]string) {
	assumed, real := config.EffectiveInKafka4(), config.EffectiveInKafka4(defaults)
	for _, d := range config.BrokerKeys() {
		_, exists := defaults[d.Name]
		isRead := config.EffectiveInKafka4(map[string]string{d.Name: "1"})[d.Name] != ""
		if config.Shortfall(d.Name) == "" && (assumed[d.Name] != real[d.Name] || isRead && !exists) {
			t.Errorf("%s: assumed %q, but Kafka has %q (the key exists: %v)", d.Name, assumed[d.Name], real[d.Name], exists)
		}
	}
}

func compareKeys(t *testing.T, kind string, want [][]string, ours []*config.Definition) {
	t.Helper()
	byName := map[string]*config.Definition{}
	for _, d := range ours {
		byName[d.Name] = d
	}
	if len(want) == 0 {
		t.Fatalf("Kafka printed no %s keys", kind)
	}
	for _, w := range want {
		name := w[0]
		d := byName[name]
		delete(byName, name)
		if d == nil {
			t.Errorf("%s key %s is missing", kind, name)
			continue
		}
		def := `\N`
		if d.HasDefault {
			def = cmp.Or(d.KafkaDefault, d.Default)
		}
		got := []string{name, d.Type.String(), def, d.Importance.String(), strconv.FormatBool(d.Internal)}
		if d.Own {
			got[2] = w[2] // klamm's own default
		}
		if !slices.Equal(got, w) {
			t.Errorf("%s key: got %q, Kafka has %q", kind, got, w)
		}
	}
	for name, d := range byName {
		if !d.Own {
			t.Errorf("%s key %s is not Kafka's", kind, name)
		}
	}
}

func compareModes(t *testing.T, byKind map[string][][]string) {
	t.Helper()
	has := func(kind, name string) bool {
		return slices.ContainsFunc(byKind[kind], func(f []string) bool { return f[0] == name })
	}
	for _, d := range config.BrokerKeys() {
		if !has("broker", d.Name) {
			continue // klamm's own
		}
		want := config.ReadOnly
		switch {
		case has("per-broker", d.Name):
			want = config.PerBroker
		case has("dynamic", d.Name), d.Name == "delete.topic.enable": // KIP-688 specifies the latter, but Kafka does not implement it
			want = config.ClusterWide
		}
		if d.Update != want {
			t.Errorf("%s is %s, in Kafka %s", d.Name, d.Update, want)
		}
	}
}

func compareSynonyms(t *testing.T, want [][]string) {
	t.Helper()
	for _, w := range want {
		var got []string
		d, ok := config.LookupTopic(w[0])
		if !ok {
			t.Errorf("%s is not a topic key", w[0])
			continue
		}
		for _, s := range d.Synonyms() {
			got = append(got, s.Key+"*"+strconv.FormatInt(max(s.Factor, 1), 10))
		}
		if strings.Join(got, ",") != w[1] {
			t.Errorf("synonyms of %s: %v, in Kafka %s", w[0], got, w[1])
		}
	}
	for _, d := range config.TopicKeys() {
		listed := slices.ContainsFunc(want, func(w []string) bool { return w[0] == d.Name })
		if !listed && !d.Own && !d.Kafka4 && len(d.Synonyms()) > 0 {
			t.Errorf("%s has synonyms, in Kafka none", d.Name)
		}
	}
}
