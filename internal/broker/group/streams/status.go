package streams

import "strings"

// IsRefusal reports whether a status has the reason why internal topics were not created; see With.
func (s Status) IsRefusal() bool {
	return s.Code == MissingInternalTopics && strings.Contains(s.Detail, "; ")
}
