package api

import (
	"context"
	"log/slog"
	"sync"

	"klamm/internal/base/panics"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/wire"
)

// lanes runs jobs that may wait for the metadata store on a fixed number of workers, so that a connection's reader
// never waits for the store. The jobs of one connection run one after another. So a client that pipelines "create" and
// "alter" gets the same result as from Kafka, which handles one request of a connection at a time.
//
// Clients take turns, and one client does not get all workers. So the jobs of a client with many connections do not
// delay those of others. The number of waiting jobs has no limit of its own: package wire limits the requests of a
// connection and the memory of a client.
//
// Locks: mu guards the fields below it. It is not held while a job runs.
type lanes struct {
	log  *slog.Logger
	most int // jobs of one client that run at the same time

	mu      sync.Mutex
	change  *sync.Cond // signals that next may find a lane, and the end
	byConn  map[*wire.Conn]*lane
	ready   wait.Clients[*lane] // lanes with jobs and no worker
	running map[string]int      // jobs by client
	over    bool                // run has ended
}

// lane is the queue of one connection. It is in byConn, and in ready or with a worker, exactly while it has jobs.
type lane struct {
	conn *wire.Conn
	jobs []laneJob // guarded by lanes.mu
}

type laneJob struct {
	request *wire.Request
	run     func(ctx context.Context)
}

// newLanes returns lanes that run at most the given number of jobs of one client at the same time.
func newLanes(log *slog.Logger, most int) *lanes {
	l := &lanes{log: log, most: most, byConn: map[*wire.Conn]*lane{}, running: map[string]int{}}
	l.change = sync.NewCond(&l.mu)
	return l
}

// submit queues a job behind the others of the request's connection. It does not block. After run has ended, it runs
// the job at once with an ended context, so that the request is still answered.
func (l *lanes) submit(r *wire.Request, run func(ctx context.Context)) {
	j := laneJob{r, run}
	l.mu.Lock()
	if l.over {
		l.mu.Unlock()
		l.runJob(ended(), j)
		return
	}
	defer l.mu.Unlock()
	if q := l.byConn[r.Conn]; q != nil {
		q.jobs = append(q.jobs, j)
		return
	}
	q := &lane{conn: r.Conn, jobs: []laneJob{j}}
	l.byConn[r.Conn] = q
	l.ready.Add(r.Conn.Client(), q)
	l.change.Signal()
}

// run runs jobs on n workers until the context ends. It then runs the waiting jobs with the ended context.
func (l *lanes) run(ctx context.Context, n int) {
	stop := context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.change.Broadcast()
	})
	defer stop()
	var workers sync.WaitGroup
	for range n {
		workers.Go(func() {
			for client, q := l.next(ctx); q != nil; client, q = l.next(ctx) {
				l.runFirst(ctx, client, q)
			}
		})
	}
	workers.Wait()
	l.mu.Lock()
	l.over = true
	left := l.byConn
	l.byConn = nil
	l.mu.Unlock()
	for _, q := range left {
		for _, j := range q.jobs {
			l.runJob(ended(), j)
		}
	}
}

// ended returns a context that has ended.
func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// next waits for a lane whose first job may run, and counts the job. It returns nil if the context ends.
func (l *lanes) next(ctx context.Context) (client string, q *lane) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ctx.Err() == nil {
		client, q, ok := l.ready.Take(func(client string) bool { return l.running[client] < l.most })
		if ok {
			l.running[client]++
			return client, q
		}
		l.change.Wait()
	}
	return "", nil
}

// runFirst runs the lane's first job and puts the lane back if it has more.
func (l *lanes) runFirst(ctx context.Context, client string, q *lane) {
	l.mu.Lock()
	j := q.jobs[0]
	l.mu.Unlock()
	l.runJob(ctx, j)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running[client]--; l.running[client] == 0 {
		delete(l.running, client)
	}
	if q.jobs = q.jobs[1:]; len(q.jobs) == 0 {
		delete(l.byConn, q.conn)
	} else {
		l.ready.Add(q.conn.Client(), q)
	}
	l.change.Signal() // this client may run another job, even if this lane has none
}

// runJob recovers a handler's panic, as wire's reader does: it closes one connection and does not stop the broker.
func (l *lanes) runJob(ctx context.Context, j laneJob) {
	defer func() {
		if p := recover(); p != nil {
			l.log.Error("handler panicked", "api", j.request.Key, "version", j.request.Version, "client", j.request.ClientID,
				"err", p, "stack", panics.Recovered(p))
			j.request.Close("internal error", nil)
		}
	}()
	j.run(ctx)
}
