package kafkatool

import (
	"slices"
	"strings"

	"klamm/internal/base/textfile"
)

// The tools refuse contradicting options. If they ignored one of them, they could change or print more than the person
// has asked for.

// checkOptions returns the first mistake in the options of a tool.
func (t *tool) checkOptions(a *arguments) error {
	if len(a.words) > 0 && t.refused[a.command()] != "" {
		return says("klamm does not support %s. %s", a.command(), t.refused[a.command()])
	}
	if t.commands != nil && (len(a.words) != 1 || !slices.Contains(t.commands, a.words[0])) {
		return usage("Name exactly one of these commands: %s", strings.Join(t.commands, ", "))
	}
	for _, o := range t.options {
		if err := a.once(o.name); err != nil && !o.many && t.commands == nil && !t.lastCounts {
			return err
		}
		for _, text := range a.all(o.name) {
			if _, err := textfile.Int(text, o.bits); err != nil && o.bits != 0 {
				return usage("Cannot parse argument '%s' of option %s", text, o.name)
			}
		}
	}
	if t.check == nil {
		return nil
	}
	return t.check(a)
}

// once returns an error if an option has several arguments.
func (a *arguments) once(name string) error {
	if len(a.values[name]) > 1 {
		return usage("Found multiple arguments for option %s, but you asked for only one", name)
	}
	return nil
}

// excludes returns an error if an option is given with one of the others.
func (a *arguments) excludes(name string, others ...string) error {
	if at := slices.IndexFunc(others, a.has); at >= 0 && a.has(name) {
		return usage(`Option "[%s]" can't be used with option "[%s]"`, name, others[at])
	}
	return nil
}

// needs returns an error if an option is given without one of the others.
func (a *arguments) needs(name string, others ...string) error {
	for _, other := range others {
		if a.has(name) && !a.has(other) {
			return usage("The --%s option is only available if --%s is set", name, other)
		}
	}
	return nil
}

// only returns an error if an option is given that is not among the names. what names the action.
func (a *arguments) only(what string, names ...string) error {
	for _, o := range a.order {
		if !slices.Contains(names, o.name) {
			return usage(`Option "[%s]" can't be used with %s`, o.name, what)
		}
	}
	return nil
}
