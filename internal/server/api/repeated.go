package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A request may name a resource many times, and each answer may be much larger than the question. So repeated entries
// are answered once. Kafka answers some of them each time, but real clients do not repeat entries.

// once returns the values without repetitions, in their order.
func once[T comparable](values []T) []T {
	seen := make(map[T]bool, len(values))
	out := make([]T, 0, len(values))
	for _, v := range values {
		if !seen[v] {
			seen[v] = true
			out = append(out, v)
		}
	}
	return out
}

// describedOnce merges entries for the same resource. The result has the keys of all of them, or all keys if one asks
// for all.
func describedOnce(resources []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	at := make(map[resource]int, len(resources))
	out := make([]kmsg.DescribeConfigsRequestResource, 0, len(resources))
	for _, res := range resources {
		i, again := at[resource{res.ResourceType, res.ResourceName}]
		switch {
		case !again:
			at[resource{res.ResourceType, res.ResourceName}] = len(out)
			out = append(out, res)
		case len(res.ConfigNames) == 0 || len(out[i].ConfigNames) == 0:
			out[i].ConfigNames = nil
		default:
			out[i].ConfigNames = append(out[i].ConfigNames, res.ConfigNames...)
		}
	}
	for i := range out {
		if len(out[i].ConfigNames) > 1 {
			out[i].ConfigNames = once(out[i].ConfigNames)
		}
	}
	return out
}

// allOffsetsOnce removes repeated groups whose offsets are all requested.
func allOffsetsOnce(groups []kmsg.OffsetFetchRequestGroup) []kmsg.OffsetFetchRequestGroup {
	if len(groups) < 2 {
		return groups
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(groups, func(g kmsg.OffsetFetchRequestGroup) bool {
		if g.Topics != nil {
			return false
		}
		again := seen[g.Group]
		seen[g.Group] = true
		return again
	})
}
