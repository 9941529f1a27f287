package coordinator

import (
	"context"
	"time"

	"klamm/internal/broker/registry"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// examinedBytes is the text that is parsed each upkeepEvery, which takes about a tenth of a core.
const examinedBytes = 512 << 10

// examined is the last examination of a state.
type examined struct {
	registry.Examination
	state *registry.State
	at    time.Time
}

// examine continues to look for the troubles of a state. Only Run may call it.
func (c *Coordinator) examine(ctx context.Context, state *registry.State) {
	last := c.examined.Load()
	if last != nil && (last.state == state && last.Pending == 0 || time.Since(last.at) < upkeepEvery) {
		return
	}
	c.examined.Store(&examined{state.Examine(ctx, c.parsed, examinedBytes), state, time.Now()})
}

// Troubles returns those of the topics that pass sees, and the number of versions that are not examined yet. It only
// has any on the leader of _schemas.
func (c *Coordinator) Troubles(sees func(topic string) bool) (troubles klammapi.NotedDirs, pending int) {
	last := c.examined.Load()
	if last == nil {
		return troubles, 0
	}
	for _, t := range last.Troubles {
		if t.Subject == "" && sees(cluster.SchemasTopic) || t.Subject != "" && sees(registry.TopicOf(t.Subject)) {
			troubles.Add(t.Where, t.Reason)
		} else {
			troubles.Add("a subject that you may not describe", "ask an administrator")
		}
	}
	return troubles, last.Pending
}
