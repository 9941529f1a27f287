package group

import "fmt"

// Check returns an error if the core's counts and indexes differ from its contents. Tests call it after every step. A
// membership with a method of this name is checked, too.
func (c *Core) Check() error {
	var sum Size
	for id, g := range c.groups {
		if err := g.check(); err != nil {
			return fmt.Errorf("group %s: %w", id, err)
		}
		sum.Offsets, sum.Members = sum.Offsets+g.memory().Offsets, sum.Members+g.memory().Members
	}
	if !c.loading && sum != c.size {
		return fmt.Errorf("the core counts %+v, but has %+v", c.size, sum)
	}
	return nil
}

func (g *Group) check() error {
	bytes := 0
	for tp, o := range g.offsets {
		bytes += offsetMemory(tp, o)
	}
	for producer, staged := range g.txn {
		if _, found := g.c.staged[producer][g.id]; !found {
			return fmt.Errorf("a marker of producer %d would not find its offsets", producer)
		}
		for tp, all := range staged {
			for _, o := range all {
				bytes += offsetMemory(tp, o.offset)
			}
		}
	}
	if bytes != g.bytes {
		return fmt.Errorf("counts %d bytes of offsets, but has %d", g.bytes, bytes)
	}
	if m, ok := g.members.(interface{ Check() error }); ok {
		return m.Check()
	}
	return nil
}
