package console

import (
	"maps"
	"slices"

	"klamm/internal/klammapi"
)

// An empty answer can mean that there is nothing, that the ACLs hide it, or that its broker is down. This file has the
// sentences with which pages tell these apart.

// reason returns why a part of a page is not known, or "" without an error.
func reason(err error) string {
	if err == nil {
		return ""
	}
	return sentence(err)
}

// onlyDescribed is true of every page about topics, because brokers leave out the others without a word.
const onlyDescribed = "This page covers only the topics that you may describe."

// Scope returns onlyDescribed for a user who has signed in, and otherwise "".
func (f *frame) Scope() string {
	if f.User == "" {
		return ""
	}
	return onlyDescribed
}

// NoPartitions returns why the numbers of partitions say nothing about the cluster, or "".
func (f *frame) NoPartitions() string {
	if f.User == "" || f.counts == nil || f.counts.All > 0 {
		return ""
	}
	return "You may describe no topic, or there is none."
}

// Down returns the brokers that have replicas, and are down.
func (f *frame) Down() klammapi.Brokers {
	if f.counts == nil {
		return nil
	}
	isUp := func(id int32) bool { return slices.Contains(f.Cluster.Brokers, id) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.counts.Brokers)), isUp)
}

// statusDenied returns a sentence if the user may not read the status of a broker, and otherwise "".
func statusDenied(brokers ...brokerCard) string {
	if !slices.ContainsFunc(brokers, func(b brokerCard) bool { return b.Denied }) {
		return ""
	}
	return "The status of a broker needs the permission describe on the cluster."
}

// withoutCoordinator returns a sentence if some groups or transactions have no coordinator, and otherwise "". No broker
// lists those. topic is the internal topic that has their state.
func (r *request) withoutCoordinator(things, topic string) string {
	if counts, err := r.client.Counts(r.part); err != nil || counts.Leaderless == 0 {
		return ""
	}
	if r.someTopics(klammapi.TopicQuery{Patterns: []string{topic}, Leaderless: true}).Matches == 0 {
		return ""
	}
	return "Some " + things + " are not known now, because a partition of " + topic + " is offline."
}
