package schema

import "slices"

// Flaws is the error for a New schema that is fine as a Stored one. They are the mistakes that other registries let
// pass, such as a default that does not fit its type. It is never empty.
type Flaws []flaw

type flaw struct {
	error
	// key is the same for this mistake in each version of a schema. So it has no line number.
	key string
}

// maxFlaws limits the work for the messages. A schema with more gets the first as a plain error.
const maxFlaws = 1000

// Error returns the message of the first.
func (f Flaws) Error() string { return f[0].Error() }

// Beyond returns the first flaw that an earlier version does not have, too, or nil.
func (f Flaws) Beyond(earlier Flaws) error {
	for _, one := range f {
		if !slices.ContainsFunc(earlier, func(other flaw) bool { return other.key == one.key }) {
			return one.error
		}
	}
	return nil
}

// add adds a flaw whose message names its place by a path.
func (f *Flaws) add(err error) { *f = append(*f, flaw{err, err.Error()}) }

func (f Flaws) isFull() bool { return len(f) > maxFlaws }
