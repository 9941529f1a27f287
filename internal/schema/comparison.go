package schema

import "fmt"

// The bounds of a comparison of Avro or Protobuf schemas. Two recursive schemas can have a pair for each two types.
const (
	maxSteps     = 2_000_000
	maxRecursion = 5000
	maxReported  = 50
)

// comparison collects problems, and counts the work.
type comparison struct {
	steps, depth int
	found        []Problem
}

// stepsFor returns the cost of looking up a name.
func stepsFor(name string) int { return 1 + len(name)/64 }

// enter begins to compare two types. If it returns true, leave must follow.
func (c *comparison) enter() bool {
	if c.steps += 4; c.depth == maxRecursion {
		c.steps += maxSteps
	}
	if c.isOver() {
		return false
	}
	c.depth++
	return true
}

func (c *comparison) leave() { c.depth-- }

func (c *comparison) isOver() bool { return c.steps > maxSteps || len(c.found) > maxReported }

func (c *comparison) report(at *fieldPath, format string, args ...any) {
	if !c.isOver() {
		c.found = append(c.found, Problem{at.String(), fmt.Sprintf(format, args...)})
	}
}

func (c *comparison) result() []Problem {
	switch {
	case len(c.found) > maxReported:
		c.found[maxReported] = Problem{Reason: fmt.Sprintf("there are more problems than these %d", maxReported)}
	case c.steps > maxSteps:
		c.found = append(c.found, Problem{Reason: "the reader and the writer have too many pairs of types to compare"})
	}
	return c.found
}

func otherType() []Problem {
	return []Problem{{Reason: "the reader and the writer have different schema types"}}
}
