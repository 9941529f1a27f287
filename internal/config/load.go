package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/base/textfile"
	"klamm/internal/base/volume"
)

// Fault is one error in a configuration.
type Fault struct {
	Key     string
	Value   string
	Set     bool   // false: the fault is about the default
	Source  string // place of the value, such as "server.properties:12"; "" if it does not matter
	Problem string // the reason and the allowed values
	// Lines are settings, as "key=value", that end the fault without changing what the broker does. Problem names the
	// alternatives.
	Lines []string
}

// String returns key, value, source and problem on one line.
func (f Fault) String() string {
	s := f.Key
	if f.Set {
		s += fmt.Sprintf(" = %q", f.Value)
	}
	if f.Source != "" {
		s += " (" + f.Source + ")"
	}
	return s + ": " + f.Problem
}

// Faults are all errors in a configuration, in the order in which they were found.
type Faults struct{ List []Fault }

// Lines returns the Lines of all faults, each once.
func (f *Faults) Lines() (lines []string) {
	for _, x := range f.List {
		for _, line := range x.Lines {
			if !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// Error lists all faults, one on a line, and then their Lines.
func (f *Faults) Error() string {
	var b strings.Builder
	noun := "faults"
	if len(f.List) == 1 {
		noun = "fault"
	}
	fmt.Fprintf(&b, "%d %s in the configuration:", len(f.List), noun)
	for _, x := range f.List {
		b.WriteString("\n  " + x.String())
	}
	if lines := f.Lines(); len(lines) > 0 {
		b.WriteString("\nTo run it as it is, add these lines to the configuration:\n  " + strings.Join(lines, "\n  "))
		b.WriteString("\nThen check it with klamm serve --check") // commands end an error with a full stop
	}
	return b.String()
}

// Warning is a problem of a configuration that does not prevent the start.
type Warning struct {
	Key     string // "" if it concerns several
	Message string
}

// String returns the message.
func (w Warning) String() string { return w.Message }

// UnknownKey returns an error if the warning is about a key that neither klamm nor Kafka has.
func (w Warning) UnknownKey() error {
	if w != unknownKey(w.Key) {
		return nil
	}
	return fmt.Errorf("there is no setting %q%s", w.Key, hint(w.Key))
}

func unknownKey(key string) Warning {
	return Warning{key, fmt.Sprintf("unknown key %s is ignored%s", key, hint(key))}
}

// FromProperties returns the configuration for settings, with Kafka's defaults for the others. The error is a *Faults.
func FromProperties(props map[string]string) (*Broker, []Warning, error) {
	s := settings{}
	for k, v := range props {
		s[k] = setting{value: v}
	}
	return s.build("")
}

// Load returns the configuration of a broker. Overrides ("key=value") have precedence over the environment, which has
// precedence over the file and the defaults; see defaults.go. path is empty without a file. env has entries
// "NAME=value", of which KAFKA_*, KLAMM_* and CLUSTER_ID are used. The error is a *Faults with all errors in the
// configuration, or the reason why the file cannot be read. A broker must also ask Broker.Refusals.
// The keys of KRaft and the variables of Kafka's images are translated, and Broker.Translated has the changes.
func Load(path string, overrides, env []string) (*Broker, []Warning, error) {
	return load(path, overrides, env, thisMachine())
}

func thisMachine() machine {
	m := machine{read: textfile.Read, sameVolume: volume.Same,
		exists: func(path string) bool { _, err := os.Stat(path); return err == nil }}
	m.name, _ = os.Hostname() // without a name, no voter has it
	m.isContainer = m.exists("/.dockerenv") || m.exists("/run/.containerenv") || os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	return m
}

func load(path string, overrides, env []string, on machine) (*Broker, []Warning, error) {
	t := &translation{settings: settings{}, machine: on, hasFile: path != ""}
	if path != "" {
		doubts, err := t.addFile(path)
		if err != nil {
			return nil, nil, err
		}
		t.doubts = append(doubts, openSecret(path, t.settings)...)
	}
	inFile := maps.Clone(t.settings)
	t.addEnvironment(env)
	var faults []Fault
	for _, o := range overrides {
		key, value, ok := strings.Cut(o, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			faults = append(faults, Fault{Key: o, Source: "--override", Problem: "must be of the form key=value"})
			continue
		}
		t.settings[key] = setting{strings.TrimSpace(value), "--override"}
	}
	from := newOrigin(path, inFile, t.settings)
	unresolved, secrets := t.resolve()
	clusterID := t.clusterID()
	faults = append(faults, t.addDefaults()...)
	if t.kraft(); t.faults != nil { // other faults would only follow from these
		return nil, t.doubts, &Faults{slices.Concat(faults, unresolved, t.faults)}
	}
	t.images()
	faults = slices.Concat(faults, t.placeEtcd(), unresolved, t.faults, t.addSystemProperties(t.systemProperties(env)))
	b, more, err := t.build(clusterID)
	if found, ok := err.(*Faults); ok {
		faults = append(faults, found.List...)
	} else if len(faults) > 0 {
		faults = append(faults, b.refusals...)
	}
	warnings := slices.Concat(t.doubts, secrets, more)
	if len(faults) > 0 {
		return nil, warnings, &Faults{faults}
	}
	from.noteUnknown(warnings)
	b.Translated, b.Etcd.Rejoin, b.ScramUsers, b.origin = t.notes, t.rejoins, t.scramUsers, from
	return b, warnings, nil
}

// setting is the value of a key and its source.
type setting struct{ value, source string }

type settings map[string]setting

func (s settings) addFile(path string) ([]Warning, error) {
	props, doubts, err := readProperties(path)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	for _, p := range props {
		if p.value, err = expandFolders(p.value, path); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, p.line, err)
		}
		s[p.key] = setting{p.value, fmt.Sprintf("%s:%d", filepath.Base(path), p.line)}
	}
	return doubts, nil
}

// openSecret warns about a file with a password that every account of the machine may read.
func openSecret(path string, s settings) []Warning {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o004 == 0 {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if d := brokerDefinition(key); d != nil && d.Type == Password && reference().ReplaceAllString(s[key].value, "") != "" {
			return []Warning{{key, fmt.Sprintf("%s holds a password (%s), and every account of this machine can read it: run %s",
				path, key, shell.Command("chmod o-r", path))}}
		}
	}
	return nil
}

// listenerKey is a key of one listener only, like listener.name.internal.ssl.keystore.location.
var listenerKey = lazy.Regexp(`^listener\.name\.[^.]+\.(.+)$`)

// pluginKeys belong to Kafka's own plugins, not to its table of keys.
var pluginKeys = []string{superUsersKey, allowEveryoneIfNoACLKey, "zookeeper.client.cnxn.socket", allowedURLsKey, krb5FileProperty}

func (s settings) checker() *checker {
	c := &checker{set: map[string]string{}, sources: map[string]string{}}
	for k, v := range s {
		c.set[k], c.sources[k] = v.value, v.source
	}
	return c
}

// build parses and checks everything and reports all faults at once.
func (s settings) build(clusterID string) (*Broker, []Warning, error) {
	c := s.checker()
	b := c.run()
	if len(c.faults) > 0 {
		return nil, c.warnings(false), &Faults{slices.Concat(c.faults, c.refusals)}
	}
	b.fill()
	b.ClusterID = clusterID
	if problem := b.cordonProblem(); problem != "" { // no fault, because release 0.3.0 has started with it
		c.doubts = append(c.doubts, Warning{cordonedKey, problem})
	}
	return b, c.warnings(true), nil
}

// newBroker builds from plain settings without warnings; used for settings that change while the broker runs.
func newBroker(set map[string]string) (*Broker, *Faults) {
	c := &checker{set: set}
	b := c.run()
	if len(c.faults) > 0 {
		return nil, &Faults{c.faults}
	}
	b.fill()
	return b, nil
}

// warnings names unknown keys, with the nearest known one. If idle is set, it also lists known keys without effect, on
// one line.
func (c *checker) warnings(listIdle bool) []Warning {
	out := c.doubts
	var idle []string
	for _, k := range slices.Sorted(maps.Keys(c.set)) {
		base := k
		if m := listenerKey().FindStringSubmatch(k); m != nil {
			base = m[1]
		}
		_, known := brokerIndex[base]
		switch {
		case listIdle && partialEffect[topicKeyOf[k]] != "":
			out = append(out, Warning{k, k + " " + Shortfall(k)})
		case hasEffect[k] || c.used[k]:
		case gapOf(k) != nil && !gapOf(k).harmless && !known:
			out = append(out, Warning{k, k + " has no effect: " + gapOf(k).reason})
		case known || gapOf(k) != nil || slices.Contains(pluginKeys, k) || base != k:
			idle = append(idle, k)
		case len(k) >= 40 && !strings.Contains(k, "."): // a line of a private key, for example
			out = append(out, Warning{"", fmt.Sprintf("an unknown key is ignored (%s): if it continues a value, end the line before it with a backslash", c.sources[k])})
		default:
			out = append(out, unknownKey(k))
		}
	}
	if listIdle && len(idle) > 0 {
		out = append(out, Warning{"", "accepted, has no effect in klamm: " + strings.Join(idle, ", ")})
	}
	return out
}

// hint suggests a known key that differs little from an unknown one.
func hint(key string) string {
	if near := nearestKey(key); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}

func nearestKey(key string) string {
	names := make([]string, len(brokerDefinitions))
	for i, d := range brokerDefinitions {
		names[i] = d.Name
	}
	return spelling.Nearest(strings.ToLower(key), names)
}
