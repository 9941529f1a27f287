package cluster

// Grouped collects the partitions of a request or response by topic. Topics has one entry for each topic, in the order
// in which they first appear. The zero value is empty.
type Grouped[T any] struct {
	Topics []T
	at     map[string]int
}

// Topic returns the entry of a topic. It adds the result of create if there is none. The entry is valid until the next
// call.
func (g *Grouped[T]) Topic(name string, create func() T) *T {
	i, known := g.at[name]
	if !known {
		if g.at == nil {
			g.at = map[string]int{}
		}
		i = len(g.Topics)
		g.at[name] = i
		g.Topics = append(g.Topics, create())
	}
	return &g.Topics[i]
}
