package klammapi

// TopicRulesPath lists the rules for topics, as []TopicRule. The requests for one rule are below it.
const TopicRulesPath = "/topic-rules"

// TopicRule is a rule for topics, as one broker sees it. It only counts and names the topics that the client may
// describe.
type TopicRule struct {
	Pattern string           `json:"pattern"`
	Limits  map[string]int64 `json:"limits"` // -1 for none; retention.max is in milliseconds
	Topics  int              `json:"topics"` // that the pattern matches
	Used    Bytes            `json:"used"`   // of bytes.max
	// Broken has the topics that break a limit, by its key.
	Broken map[string]SomeTopics `json:"broken,omitempty"`
}

// SomeTopics has the number of certain topics, and the names of the first ones.
type SomeTopics struct {
	Count int      `json:"count"`
	First []string `json:"first"`
}

// With returns the topics with another one.
func (s SomeTopics) With(topic string) SomeTopics {
	if s.Count++; s.Count <= SomeNames {
		s.First = append(s.First, topic)
	}
	return s
}

// String returns the first names, and the number of the others.
func (s SomeTopics) String() string {
	if more := s.Count - len(s.First); more > 0 {
		return Some(s.First) + " and " + Count(more).String() + " more"
	}
	return Some(s.First)
}

// TopicRulePreview is what a change would make of a rule.
type TopicRulePreview struct {
	Before map[string]int64 `json:"before"` // its limits in the metadata store
	After  TopicRule        `json:"after"`
	// Stops has the other budgets that would be used up, because they would get the topics of this rule.
	Stops []string `json:"stops,omitempty"`
	// DefaultRetentionMs is the retention that the broker gives to a topic without a rule; -1 for no limit.
	DefaultRetentionMs int64 `json:"defaultRetentionMs"`
}

// BrokenRule is a limit of a rule, with the topics that break it.
type BrokenRule struct {
	Pattern string     `json:"pattern"`
	Key     string     `json:"key"`
	Value   string     `json:"value"` // as people type it
	Topics  SomeTopics `json:"topics"`
}
