package topicrule

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/shell"
)

// A Change sets some limits of a rule and removes others. A rule exists while it has a limit.
type Change struct {
	Set   Limits `json:"set,omitempty"`
	Unset []Key  `json:"unset,omitempty"`
}

// Check returns an error that names the first bad part of a change to the rule with a pattern.
func (c Change) Check(pattern string) error {
	if err := CheckPattern(pattern); err != nil {
		return err
	}
	for _, k := range slices.Concat(slices.Sorted(maps.Keys(c.Set)), c.Unset) {
		if _, err := ParseKey(string(k)); err != nil {
			return err
		}
		if value, ok := c.Set[k]; ok {
			if err := k.Check(value); err != nil {
				return err
			}
		}
	}
	return nil
}

// Of returns the limits after the change.
func (c Change) Of(before Limits) Limits {
	after := Limits{}
	maps.Copy(after, before)
	maps.DeleteFunc(after, func(k Key, _ int64) bool { return slices.Contains(c.Unset, k) })
	maps.Copy(after, c.Set)
	return after
}

// Between returns the change that turns some limits into others.
func Between(from, to Limits) Change {
	c := Change{Set: Limits{}}
	for _, k := range Keys() {
		switch {
		case from[k] == to[k]:
		case to[k] == 0:
			c.Unset = append(c.Unset, k)
		default:
			c.Set[k] = to[k]
		}
	}
	return c
}

// Command returns the command that turns the limits of a rule into others, or "" if they are equal.
func Command(pattern string, from, to Limits) string {
	var commands []string
	c := Between(from, to)
	if len(c.Set) > 0 {
		commands = append(commands, shell.Command("klamm rule set", pattern, c.Set.Texts()))
	}
	var keys []string
	for _, k := range c.Unset {
		keys = append(keys, string(k))
	}
	switch {
	case keys != nil && len(to) == 0:
		commands = append(commands, shell.Command("klamm rule delete", pattern))
	case keys != nil:
		commands = append(commands, shell.Command("klamm rule delete", pattern, keys))
	}
	return strings.Join(commands, " && ")
}
