package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Changed is a setting of Shared that former brokers had with another value.
type Changed struct {
	Key       string
	OfTopics  string // the key of topics whose default it is, if any
	Was, Now  string
	KeepsLess bool // Now deletes something that Was has kept
}

// SharedWith returns the values of a broker's file under the dynamic settings for all brokers.
func (b *Broker) SharedWith(all map[string]string) Shared {
	return Peer{b.Shared(), Shared{}}.inForce(sharedIn(all))
}

// Changes compares present values with those of former brokers, which had some dynamic settings for all of them. Where
// those brokers differed, the one counts that kept the most.
func (former Peers) Changes(all map[string]string, now Shared) (changes []Changed) {
	for _, k := range sharedKeys {
		was, known := "", false
		for _, id := range slices.Sorted(maps.Keys(former)) {
			if value, ok := former[id].inForce(sharedIn(all))[k.name]; ok && (!known || k.keepsLess(was, value)) {
				was, known = value, true
			}
		}
		if known && was != now[k.name] {
			changes = append(changes, Changed{k.name, k.ofTopics, was, now[k.name], k.keepsLess(now[k.name], was)})
		}
	}
	return changes
}

// keepsLess reports whether the value a deletes something that b keeps.
func (k sharedKey) keepsLess(a, b string) bool {
	switch {
	case k.name == "log.cleanup.policy":
		return slices.ContainsFunc(strings.Split(a, ","), func(policy string) bool { return !strings.Contains(b, policy) })
	case k.name == "log.cleaner.enable":
		return a == "true" && b == "false"
	case k.ofTopics == "" && k.field == nil:
		return false
	}
	x, _ := strconv.ParseInt(a, 10, 64) // spell has written both
	y, _ := strconv.ParseInt(b, 10, 64)
	return x != Unlimited && (y == Unlimited || x < y)
}
