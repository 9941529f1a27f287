// Package topicrule has the rules for topics: limits that an operator sets for a name or a prefix, so that several
// teams can share a cluster. It only decides, and has no IO.
package topicrule

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/spelling"
)

// Key names a limit.
type Key string

// The limits of a rule.
const (
	ReplicasMin   Key = "replicas.min"
	PartitionsMax Key = "partitions.max" // of each topic
	RetentionMax  Key = "retention.max"  // in milliseconds
	BytesMax      Key = "bytes.max"      // of all topics together, on each broker
)

// Keys returns the limits in the order in which people read them.
func Keys() []Key { return []Key{ReplicasMin, PartitionsMax, RetentionMax, BytesMax} }

// ParseKey returns the limit with a name.
func ParseKey(name string) (Key, error) {
	var names []string
	for _, k := range Keys() {
		if names = append(names, string(k)); string(k) == name {
			return k, nil
		}
	}
	if near := spelling.Nearest(name, names); near != "" {
		return "", fmt.Errorf("%q is not a limit of a rule; did you mean %s?", name, near)
	}
	return "", fmt.Errorf("%q is not a limit of a rule; there are %s", name, strings.Join(names, ", "))
}

// None is the value that exempts some topics from the limit of a shorter prefix.
const None = -1

// Check returns an error if the limit cannot have a value.
func (k Key) Check(value int64) error {
	most := map[Key]int64{ReplicasMin: math.MaxInt16, PartitionsMax: math.MaxInt32, BytesMax: math.MaxInt64,
		RetentionMax: math.MaxInt64 / int64(time.Millisecond)}[k]
	switch {
	case value < 1 && value != None:
		return fmt.Errorf("%s must be above 0, or none", k)
	case value > most:
		return fmt.Errorf("%s must be at most %d, or none", k, most)
	}
	return nil
}

// Text returns a value as people type it, without rounding.
func (k Key) Text(value int64) string {
	type unit struct {
		size int64
		name string
	}
	units := []unit{{1, ""}}
	switch {
	case value == None:
		return "none"
	case k == RetentionMax:
		units = []unit{{86_400_000, "d"}, {3_600_000, "h"}, {60_000, "m"}, {1000, "s"}, {1, "ms"}}
	case k == BytesMax:
		units = []unit{{1e12, "TB"}, {1 << 40, "TiB"}, {1e9, "GB"}, {1 << 30, "GiB"}, {1e6, "MB"}, {1 << 20, "MiB"},
			{1e3, "kB"}, {1 << 10, "KiB"}, {1, ""}}
	}
	u := units[slices.IndexFunc(units, func(u unit) bool { return value%u.size == 0 })]
	return strconv.FormatInt(value/u.size, 10) + u.name
}

// Limits are those of one rule.
type Limits map[Key]int64

// Texts returns the limits as arguments of klamm rule set.
func (l Limits) Texts() (texts []string) {
	for _, k := range Keys() {
		if value, ok := l[k]; ok {
			texts = append(texts, string(k)+"="+k.Text(value))
		}
	}
	return texts
}

// String returns the Texts with spaces between them.
func (l Limits) String() string { return strings.Join(l.Texts(), " ") }

// Names returns the limits as klamm's own requests have them.
func (l Limits) Names() map[string]int64 {
	named := map[string]int64{}
	for k, value := range l {
		named[string(k)] = value
	}
	return named
}

// FromNames is the inverse of Names.
func FromNames(named map[string]int64) Limits {
	l := Limits{}
	for name, value := range named {
		l[Key(name)] = value
	}
	return l
}

// Stored returns the limits as the settings of their node in the metadata store.
func (l Limits) Stored() map[string]string {
	stored := map[string]string{}
	for k, value := range l {
		stored[string(k)] = strconv.FormatInt(value, 10)
	}
	return stored
}

// FromStored is the inverse of Stored. It skips the settings that are not valid, such as those of a later release.
func FromStored(stored map[string]string) (l Limits, skipped []string) {
	l = Limits{}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		value, err := strconv.ParseInt(stored[name], 10, 64)
		if k := Key(name); err == nil && slices.Contains(Keys(), k) && k.Check(value) == nil {
			l[k] = value
		} else {
			skipped = append(skipped, name)
		}
	}
	return l, skipped
}
