package config

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Difference is a setting whose effective value a migration changes.
type Difference struct {
	Key    string `json:"key"`
	Before string `json:"before"` // "" if it is not set; secrets are hidden
	After  string `json:"after"`
	// Weakens is "durability", "retention" or "access" if the change can weaken that.
	Weakens string `json:"weakens,omitempty"`
}

// String describes the change.
func (d Difference) String() string {
	text := fmt.Sprintf("%s changes from %s to %s", d.Key, cmp.Or(d.Before, "unset"), cmp.Or(d.After, "unset"))
	if d.Weakens != "" {
		text += ", which can weaken " + d.Weakens
	}
	return text
}

// Differences compares all settings, and returns those that differ in the order of their keys.
func Differences(before, after Effective) (out []Difference) {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		if was, is := before[key], after[key]; was != is {
			out = append(out, Difference{key, shownValue(key, was), shownValue(key, is), weakened(key, was, is)})
		}
	}
	return out
}

func shownValue(key, value string) string {
	if value != "" && secret(key) && key != superUsersKey && key != allowEveryoneIfNoACLKey {
		return "[hidden]"
	}
	return value
}

// protections sorts whole families of keys, so that it also covers those of later releases. The first match decides.
// Where klamm cannot tell which value is the safer one, every change counts.
var protections = []struct {
	keys     string // patterns of path.Match
	of       string
	isWeaker func(before, after string) bool
}{
	{"*.check.interval.* *.assignment.interval.*", "", anyChange},
	{"*retention* *.min.compaction.lag.ms *.expiration.ms *.delivery.count.limit", "retention", falls},
	{"log.cleanup.policy log.message.timestamp.type", "retention", anyChange},
	{"log.cleaner.enable delete.topic.enable", "retention", turnsOn},
	{"deletion.protection.* log.trash.locked", "retention", ends},
	{"min.insync.replicas *.min.isr *.replication.factor", "durability", falls},
	{"log.flush.interval.*", "durability", func(before, after string) bool { return falls(after, before) }},
	{"unclean.leader.election.enable", "durability", turnsOn},
	{"bucket.url broker.rack controlled.shutdown.enable transaction.partition.verification.enable", "durability", ends},
	{"listeners", "access", opensListener},
	{allowEveryoneIfNoACLKey, "access", turnsOn},
	{superUsersKey, "access", addsUser},
	{"*.class.name", "access", func(before, _ string) bool { return before != "" }},
	{"*ssl.* *sasl.* security.* principal.* delegation.token.* *.reauth.ms inter.broker.listener.name", "access", anyChange},
}

func weakened(key, before, after string) string {
	for _, p := range protections {
		if !matchesAny(p.keys, key) {
			continue
		}
		if p.isWeaker(before, after) {
			return p.of
		}
		break
	}
	return ""
}

func anyChange(_, _ string) bool { return true }

func turnsOn(_, after string) bool { return after == "true" }

func ends(before, after string) bool {
	return before != "" && before != "false" && (after == "" || after == "false")
}

// falls compares numbers, of which negative ones mean no limit. Other values count as 0.
func falls(before, after string) bool {
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64)
		if n < 0 {
			return math.MaxInt64
		}
		return n
	}
	return number(after) < number(before)
}

func addsUser(before, after string) bool {
	had := strings.Split(before, ";")
	return slices.ContainsFunc(strings.Split(after, ";"), func(u string) bool { return u != "" && !slices.Contains(had, u) })
}

// opensListener reports whether clients get a protocol other than SASL_SSL at an address where they did not have it.
func opensListener(before, after string) bool {
	had, _ := parseEndpoints(before) // then all listeners are new
	has, err := parseEndpoints(after)
	return err != nil || slices.ContainsFunc(has, func(l Endpoint) bool {
		return l.Name != "SASL_SSL" && !slices.ContainsFunc(had, func(old Endpoint) bool {
			isAnyHost := old.Host == "" || old.Host == "0.0.0.0" || old.Host == "::"
			return old.Name == l.Name && (isLoopback(l.Host) || old.Port == l.Port && (isAnyHost || old.Host == l.Host))
		})
	})
}
