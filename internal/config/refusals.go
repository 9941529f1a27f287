package config

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// A refusal is a fault of settings that are valid, but would let strangers in or lose records. It only keeps a broker
// from starting. Commands still read the file, because some of them are the cure, such as klamm cluster certificates.

// Refusals returns a *Faults if no broker may start with these settings, and otherwise nil.
func (b *Broker) Refusals() error { return faultsOf(b.refusals) }

func faultsOf(list []Fault) error {
	if len(list) == 0 {
		return nil
	}
	return &Faults{list}
}

// refuseStart records a refusal once, although several listeners may cause it. waiver is the key with which an operator
// accepts the risk, or "".
func (c *checker) refuseStart(waiver, key, format string, args ...any) {
	var lines []string
	if waiver != "" {
		lines = []string{waiver + "=true"}
	}
	c.used[key] = true // a warning that it has no effect would only repeat the fault
	if f := c.newFault(lines, key, format, args...); !hasFault(c.refusals, f) {
		c.refusals = append(c.refusals, f)
	}
}

func hasFault(list []Fault, f Fault) bool {
	return slices.ContainsFunc(list, func(x Fault) bool { return x.Key == f.Key && x.Problem == f.Problem })
}

// ignoreStoredKey waives the refusals of dynamic settings. Only a running broker can delete those.
const ignoreStoredKey = "klamm.ignore.stored.security"

// Refusals is Broker.Refusals for the dynamic settings that Kafka or an earlier release has stored.
func (d *Dynamic) Refusals() error {
	s := d.current.Load()
	if s.static.values[ignoreStoredKey] == true {
		return nil
	}
	stored := map[string]string{}
	for _, layer := range []map[string]string{s.storedAll, s.storedMine} {
		maps.Copy(stored, layer)
	}
	var list []Fault
	for _, key := range s.static.ignoredSecurity(stored) {
		list = append(list, Fault{Key: key, Source: "dynamic setting", Lines: []string{ignoreStoredKey + "=true"},
			Problem: "listeners only read it from the broker's file, so it is not enforced. Give it the same value " +
				"there, or start with " + ignoreStoredKey + "=true and delete it with kafka-configs.sh --delete-config"})
	}
	for _, f := range s.effective.refusals {
		if !slices.ContainsFunc(list, func(x Fault) bool { return x.Key == f.Key }) {
			list = append(list, f)
		}
	}
	return faultsOf(list)
}

// ignoredSecurity returns the sorted keys of those dynamic settings that would change how the listeners authenticate
// clients. Kafka applies them at its next start. klamm only takes key stores, trust stores and CRLs from there.
func (b *Broker) ignoredSecurity(dynamic map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(dynamic)), func(key string) bool {
		_, base := splitListenerKey(key)
		isFixed := matchesAny("sasl.* ssl.* connections.max.reauth.ms principal.builder.class", base) && !listenerOnly[base]
		if d := brokerIndex[key]; !isFixed || d != nil && d.Update == ReadOnly {
			return true
		}
		set := b.Explicit()
		set[key] = dynamic[key]
		with, faults := newBroker(set)
		return faults == nil && len(with.refusals) == len(b.refusals) && reflect.DeepEqual(with.Security, b.Security)
	})
}

// splitListenerKey separates the prefix of a listener, and of one of its mechanisms, from a key.
func splitListenerKey(key string) (prefix, base string) {
	base = key
	if m := listenerKey().FindStringSubmatch(key); m != nil {
		base = m[1]
		if first, rest, _ := strings.Cut(base, "."); slices.Contains(SASLMechanisms, strings.ToUpper(first)) {
			base = rest
		}
	}
	return strings.TrimSuffix(key, base), base
}

func init() {
	for _, key := range []string{clearBackupKey, systemCAsKey, ignoreStoredKey} {
		hasEffect[key] = true
	}
}
