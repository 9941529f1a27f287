package bucket

import (
	"maps"
	"slices"
)

// skipped has the topics with bucket.copy=false. The value is true for one that is protected against deletion.
type skipped map[string]bool

// skippedTopics returns those of the last round, and the protected ones. Only the controller's broker knows them.
func (s *Service) skippedTopics(sees func(topic string) bool) (all, protected []string) {
	last := s.skipped.Load()
	if last == nil || !s.o.IsController() {
		return nil, nil
	}
	all = slices.DeleteFunc(slices.Sorted(maps.Keys(*last)), func(topic string) bool { return !sees(topic) })
	return all, slices.DeleteFunc(slices.Clone(all), func(topic string) bool { return !(*last)[topic] })
}
