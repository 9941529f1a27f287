package audit

import (
	"encoding/json"

	"klamm/internal/klammapi"
)

// entry is a change as the topic and the spool file store it, with the fields that decide who may see it.
type entry struct {
	*klammapi.Change
	Shows string `json:"shows,omitempty"`
	Group string `json:"group,omitempty"`
}

// shownNames leaves out ShowsRules, which needs the most permissions. So that is the value of an entry that does not
// say what it shows, such as one of an earlier release.
var shownNames = map[klammapi.Shown]string{
	klammapi.ShowsTopic: "topic", klammapi.ShowsSettings: "settings", klammapi.ShowsOffsets: "offsets",
}

func encode(c *klammapi.Change) ([]byte, error) {
	return json.Marshal(entry{c, shownNames[c.Shows], c.Group})
}

// decode returns nil if the data is no entry.
func decode(data []byte) *klammapi.Change {
	e := entry{Change: &klammapi.Change{Shows: klammapi.ShowsRules}}
	if json.Unmarshal(data, &e) != nil || e.What == "" {
		return nil
	}
	for shown, name := range shownNames {
		if e.Shows == name {
			e.Change.Shows = shown
		}
	}
	e.Change.Group = e.Group
	return e.Change
}
