package kafkatool

import "slices"

// Tools that change a cluster refuse contradicting options. If they ignored one of them, they could change more than
// the person has asked for.

// checkOptions returns the first mistake in the options of a tool that changes a cluster.
func (t *tool) checkOptions(a *arguments) error {
	if t.check == nil {
		return nil
	}
	for _, o := range t.options {
		if err := a.once(o.name); err != nil && !o.many {
			return err
		}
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
