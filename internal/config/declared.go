package config

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Tools such as Terraform and Strimzi's Topic Operator compare a topic's settings with a declaration, and remove the
// others. They do not know klamm's own settings, and would end a protection, or wait for ever for it to go.
//
// So one of klamm's own settings is declared if a client other than klamm's tools has set it last. For those clients,
// an undeclared setting is like a default: they see its value and can override it, but they cannot remove it.

// DeclaredKey is the topic setting that lists the declared ones. Without it, all that are set are declared. Only
// brokers write it, and no client sees it.
const DeclaredKey = "klamm.declared"

// Author is the kind of client that changes the settings of a topic.
type Author int8

// The authors.
const (
	ByBroker      Author = iota // it puts stored settings back, and leaves their authors alone
	ByKlammTool                 // the command line or the console
	ByKafkaClient               // any other client
)

// Edit is a request for changes of a topic's settings.
type Edit struct {
	Author  Author
	Changes []Change
	Replace bool // Changes is the whole new set
}

// declaredIn returns the declared keys of a topic's settings, sorted.
func declaredIn(settings map[string]string) []string {
	if list, ok := settings[DeclaredKey]; ok {
		return splitList(list)
	}
	_, own := SplitTopic(settings)
	return slices.Sorted(maps.Keys(own))
}

// IsUndeclared reports whether a topic has a setting that only klamm's tools can remove.
func IsUndeclared(settings map[string]string, key string) bool {
	_, isSet := settings[key]
	return isSet && IsOwnTopicKey(key) && !slices.Contains(declaredIn(settings), key)
}

// Effective returns the changes without the removals that their author cannot make. MirrorMaker sends one for each
// setting that has its default in the source topic, so an error would stop all its changes.
func (e Edit) Effective(before map[string]string) []Change {
	return slices.DeleteFunc(slices.Clone(e.Changes), func(c Change) bool {
		return e.Author == ByKafkaClient && c.Op == Delete && IsUndeclared(before, c.Name)
	})
}

// Declare returns the settings after an edit, with the list of those that are then declared.
func (b *Broker) Declare(topic string, before, after map[string]string, e Edit) map[string]string {
	if e.Author == ByBroker {
		return after
	}
	declared := declaredIn(before)
	if e.Replace {
		declared = nil
	}
	for _, c := range e.Changes {
		declared = slices.DeleteFunc(declared, func(key string) bool { return key == c.Name })
		if e.Author == ByKafkaClient && c.Op != Delete && IsOwnTopicKey(c.Name) && c.Name != DeclaredKey {
			declared = append(declared, c.Name)
		}
	}
	after = maps.Clone(after)
	if e.Replace && b.repeatsNoProtection(topic, before, after) {
		delete(after, DeletionProtectionKey)
	}
	delete(after, DeclaredKey)
	slices.Sort(declared)
	if !slices.Equal(declared, declaredIn(after)) {
		after[DeclaredKey] = strings.Join(declared, ",")
	}
	return after
}

// repeatsNoProtection reports whether a client writes the default of deletion.protection back. Stored, that would
// exempt the topic from each later pattern of the brokers.
func (b *Broker) repeatsNoProtection(topic string, before, after map[string]string) bool {
	_, wasSet := before[DeletionProtectionKey]
	value, problem := parseValue(Boolean, after[DeletionProtectionKey])
	return !wasSet && problem == "" && value == false && b.Protection(topic, nil, time.Time{}) == ""
}

// AsDeclared changes the description of a topic into that for clients other than klamm's tools. The synonyms keep the
// true sources.
func AsDeclared(entries []Entry, settings map[string]string) {
	declared := declaredIn(settings)
	for i, e := range entries {
		switch {
		case slices.Contains(declared, e.Name):
			entries[i].Source = DynamicTopic
		case IsOwnTopicKey(e.Name):
			entries[i].Source = DefaultConfig
		}
	}
}
