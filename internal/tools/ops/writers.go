package ops

import (
	"context"
	"slices"
	"strings"
	"sync"

	"klamm/internal/klammapi"
)

// writersShown limits the clients in a report.
const writersShown = 3

// Writers returns the last clients that have written to a topic since the brokers started, the latest first. Brokers
// that do not answer soon, and those of Apache Kafka, are left out.
func (c *Client) Writers(ctx context.Context, topic string, partitions []Partition) []klammapi.Writer {
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	leaders := map[int32]bool{}
	for _, p := range partitions {
		if p.Leader >= 0 {
			leaders[p.Leader] = true
		}
	}
	var mu sync.Mutex
	var asked sync.WaitGroup
	all := []klammapi.Writer{}
	for id := range leaders {
		asked.Go(func() {
			var some []klammapi.Writer
			if c.Conn.AskBroker(ctx, id, "/topics/"+topic+"/writers", &some) == nil {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, some...)
			}
		})
	}
	asked.Wait()
	slices.SortFunc(all, func(a, b klammapi.Writer) int { return b.At.Compare(a.At) })
	var out []klammapi.Writer
	for _, w := range all {
		if len(out) < writersShown && !slices.ContainsFunc(out, func(o klammapi.Writer) bool { return o.By == w.By && o.Client == w.Client }) {
			out = append(out, w)
		}
	}
	return out
}

// WriterName returns the name by which people know a client: its user, or its client id if clients need no login.
func WriterName(w klammapi.Writer) string {
	user, isUser := strings.CutPrefix(w.By, "User:")
	switch {
	case isUser && user != "ANONYMOUS" && w.Client != "" && w.Client != user:
		return user + " (" + w.Client + ")"
	case isUser && user != "ANONYMOUS", w.Client == "":
		return user
	}
	return w.Client
}
