package config

import (
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/javaregexp"
	"klamm/internal/protocol/cluster"
)

// A Subscription asks some clients for some of their metrics (KIP-714). It is shared and must not be changed.
type Subscription struct {
	Metrics  []string      `key:"metrics" default:"" doc:"Prefixes of the names of the metrics that clients send, or * for all."`
	Interval time.Duration `key:"interval.ms" default:"300000" doc:"Time between two pushes of a client, from 100 to 3600000."`
	Match    []string      `key:"match" default:"" doc:"Selectors that a client must all match, such as client_id=till-.*; without any, every client does."`

	patterns map[string]*javaregexp.Pattern // of Match, by selector
}

// DefaultPushInterval is the default of interval.ms.
const DefaultPushInterval = 5 * time.Minute

const (
	pushIntervalMin = 100 * time.Millisecond
	pushIntervalMax = time.Hour
	// subscriptionValueMax limits a setting, because each client gets the prefixes, and is matched for each push.
	subscriptionValueMax = 16 << 10
)

// A Selectee is a client as the selectors of subscriptions see it.
type Selectee struct {
	InstanceID, ClientID          string
	SoftwareName, SoftwareVersion string
	Address, Port                 string
}

var selectors = map[string]func(*Selectee) string{
	"client_instance_id":      func(c *Selectee) string { return c.InstanceID },
	"client_id":               func(c *Selectee) string { return c.ClientID },
	"client_software_name":    func(c *Selectee) string { return c.SoftwareName },
	"client_software_version": func(c *Selectee) string { return c.SoftwareVersion },
	"client_source_address":   func(c *Selectee) string { return c.Address },
	"client_source_port":      func(c *Selectee) string { return c.Port },
}

// Selects reports whether the subscription applies to a client.
func (s *Subscription) Selects(c *Selectee) bool {
	for selector, pattern := range s.patterns {
		if !pattern.Matches(selectors[selector](c)) {
			return false
		}
	}
	return true
}

var subscriptionSettings, subscriptionFields = declared[Subscription]()

var subscriptionDefinitions = byName(subscriptionSettings)

var subscriptionIndex = indexByName(subscriptionDefinitions)

// LookupSubscription finds a key of subscriptions.
func LookupSubscription(name string) (*Definition, bool) {
	d, ok := subscriptionIndex[name]
	return d, ok
}

// ParseSubscription checks the settings of a subscription with Kafka's codes (ClientMetricsConfigs.validate).
func ParseSubscription(settings map[string]string) (*Subscription, *Error) {
	values := map[string]any{}
	for _, d := range subscriptionDefinitions {
		values[d.Name] = d.mustParse(d.Default)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		d := subscriptionIndex[key]
		switch {
		case d == nil:
			return nil, refuse(cluster.InvalidRequest, "Unknown client metrics configuration: %s", key)
		case len(settings[key]) > subscriptionValueMax:
			return nil, refuse(cluster.InvalidConfig, "The value of %s is longer than %d bytes.", key, subscriptionValueMax)
		}
		v, err := d.parse(settings[key])
		if err != nil {
			return nil, refuse(cluster.InvalidConfig, "%s", err)
		}
		values[key] = v
	}
	s := &Subscription{}
	fill(s, subscriptionFields, values)
	if s.Interval < pushIntervalMin || s.Interval > pushIntervalMax {
		return nil, refuse(cluster.InvalidRequest, "Invalid value %d for interval.ms, interval must be between %d and %d (1 hour)",
			s.Interval.Milliseconds(), pushIntervalMin.Milliseconds(), pushIntervalMax.Milliseconds())
	}
	if err := s.compileMatch(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Subscription) compileMatch() *Error {
	s.patterns = map[string]*javaregexp.Pattern{}
	for _, item := range s.Match {
		parts := strings.Split(strings.TrimRight(item, "="), "=") // Java's split drops empty parts at the end
		selector := strings.TrimSpace(parts[0])
		if len(parts) != 2 || selectors[selector] == nil {
			return refuse(cluster.InvalidConfig, "Illegal client matching pattern: %s. Write SELECTOR=PATTERN with one of %s.",
				item, strings.Join(slices.Sorted(maps.Keys(selectors)), ", "))
		}
		pattern, err := javaregexp.Compile(strings.TrimSpace(parts[1]))
		if err != nil {
			return refuse(cluster.InvalidConfig, "Illegal client matching pattern: %s: %s", item, err)
		}
		s.patterns[selector] = pattern
	}
	return nil
}

// AlterSubscription applies changes to the current settings of a subscription and checks the result. Without settings
// there is no subscription.
func AlterSubscription(current map[string]string, changes []Change) (map[string]string, *Error) {
	set, err := applyChanges(current, changes, LookupSubscription)
	if err == nil {
		_, err = ParseSubscription(set)
	}
	if err != nil {
		return nil, err
	}
	return set, nil
}

// DescribeSubscription describes the named keys of a subscription with the given settings, or all when keys is empty.
func DescribeSubscription(settings map[string]string, keys []string) (out []Entry) {
	for _, d := range subscriptionDefinitions {
		if !wanted(keys, d.Name) {
			continue
		}
		e := Entry{Name: d.Name, Value: new(d.Default), Type: d.Type, Doc: d.Doc, Source: DefaultConfig}
		if text, set := settings[d.Name]; set {
			if v, err := d.parse(text); err == nil {
				text = render(v)
			}
			e.Value, e.Source, e.Synonyms = &text, DynamicSubscription, []Synonym{{d.Name, &text, DynamicSubscription}}
		}
		out = append(out, e)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if subscriptionIndex[key] == nil && wanted(keys, key) { // of a later release
			out = append(out, Entry{Name: key, Sensitive: true, Source: DynamicSubscription})
		}
	}
	return out
}

// Subscriptions returns the subscriptions by name. The caller must not change the map.
func (d *Dynamic) Subscriptions() map[string]*Subscription {
	if all := d.subscriptions.Load(); all != nil {
		return *all
	}
	return nil
}

// ApplySubscription replaces a subscription. It removes one without settings, and also one that is not valid, because
// the rest of that could select more clients than were meant.
func (d *Dynamic) ApplySubscription(name string, settings map[string]string) (warnings []Warning) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := map[string]*Subscription{}
	maps.Copy(all, d.Subscriptions())
	delete(all, name)
	switch s, err := ParseSubscription(settings); {
	case err != nil:
		warnings = []Warning{{Message: err.Message}}
	case len(settings) > 0:
		all[name] = s
	}
	d.subscriptions.Store(&all)
	return warnings
}
