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
	if err := g.offsets.check(); err != nil {
		return err
	}
	bytes := 0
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
	if bytes != g.stagedBytes {
		return fmt.Errorf("counts %d bytes of staged offsets, but has %d", g.stagedBytes, bytes)
	}
	if m, ok := g.members.(interface{ Check() error }); ok {
		return m.Check()
	}
	return nil
}

func (t *offsetTable) check() error {
	var stored, appending, bytes int
	for tp, e := range t.entries {
		if e.inFlight < 0 || e.inFlight == 0 && !e.isStored {
			return fmt.Errorf("%s has an entry with %+v", tp, *e)
		}
		if e.isStored {
			stored, bytes = stored+1, bytes+offsetMemory(tp, e.offset)
		}
		if e.inFlight > 0 {
			appending++
		}
	}
	if stored != t.numStored || appending != t.appending || bytes != t.bytes {
		return fmt.Errorf("counts %d offsets of %d bytes and %d in flight, but has %d of %d and %d",
			t.numStored, t.bytes, t.appending, stored, bytes, appending)
	}
	return nil
}
