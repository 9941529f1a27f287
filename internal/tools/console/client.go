package console

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// The console shares a broker's process and its memory, and any user can open its pages. So its clients use answers
// again, count them, let their own broker summarize the cluster, and keep within limits that a command does not have.

const (
	answersLife  = refreshEvery / 2
	versionsLife = time.Minute
)

// pageLimits leave no time to ask why the broker is not ready, because a page must end in time.
var pageLimits = ops.WorkLimits{GroupNameBytes: 1000, GroupBatches: groupBatches, UncheckedTopics: 1000,
	SizedPartitions: 10_000}

// groupBatches returns small batches in random order. The size of a group is not known in advance, and so each batch
// has a small part of the large ones.
func groupBatches(names []string) iter.Seq[[]string] {
	const batches, least, most = 16, 8, 100
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return slices.Chunk(names, min(max(len(names)/batches, least), most))
}

// configureClient prepares the client of a session for its pages.
func (se *session) configureClient() {
	se.cache, se.answers = &ops.Cache{Life: answersLife, VersionsLife: versionsLife}, se.newAnswers(se.client)
	se.client.Conn.SetBrokerTimeout(partTimeout)
	se.client.Configure(ops.Options{Cache: se.cache, Memory: se.answers, Summaries: ownbroker.Of(se.client),
		Limits: &pageLimits})
}

// newAnswers returns the count for the answers of a client with the session's login.
func (se *session) newAnswers(c *ops.Client) *memory.Answers {
	return memory.NewAnswers(c.Conn, se.budget, se.clientName())
}

// newMeter returns a meter for one read, page or form. The caller must close it.
func (se *session) newMeter() *memory.Meter { return memory.NewMeter(se.budget, se.clientName()) }

// clientName returns the name under which the pages of a user count. It is not the principal, because a page would then
// keep the memory that the broker needs to answer it.
func (se *session) clientName() string { return "console of " + se.user }

// readWithin makes a read decode one batch at a time, and count all its memory in a meter. Each read of the console
// needs it, because the default has no limit.
func (se *session) readWithin(m *memory.Meter, read *records.Read) {
	read.Fetcher, read.Meter = fetcher.Fetcher{Client: se.client, Meter: m}, m
}

// auditPagesBeside limits the search of a page that shows changes beside other things, at each of its updates.
const auditPagesBeside = 5

// changes selects from the recent part of the audit log.
func (r *request) changes(ctx context.Context, q klammapi.ChangeQuery) ([]klammapi.Change, error) {
	log := auditlog.NewReader(r.client)
	log.Pages = auditPagesBeside
	return log.Select(ctx, q)
}
