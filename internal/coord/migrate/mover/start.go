package mover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/relay"
)

const (
	// hopsMax limits the stores that lead to each other.
	hopsMax = 16
	// A start only asks the store in the note at first. Then it also asks the target of a move, and the store in the
	// configuration. If the first has failed, it asks these for othersFor.
	targetAfter     = 2 * time.Second
	configuredAfter = 10 * time.Second
	othersFor       = 20 * time.Second
)

// Start connects to the store that has the cluster's state. It begins with the note or the configuration, and follows
// the records of stores that were left. The caller must call Run, and at the end Close.
func Start(ctx context.Context, o Options) (*Agent, error) {
	a := &Agent{o: o, note: o.Note.Under(o.Configured), wake: wait.NewSignal()}
	first, decided, err := a.openFirst(ctx)
	if err != nil {
		return nil, err
	}
	c, r, err := a.locate(ctx, first, decided)
	if c != first {
		a.close(first)
	}
	if err != nil {
		return nil, err
	}
	a.use(c, r)
	a.relay = relay.New(c.Store, fence(r.Generation))
	switch joined := a.note.Joined; {
	case c.Place.Address() != a.note.Here.Address():
		o.Log.Info("the cluster has moved to another metadata store", "from", a.note.Here.String(), "to", c.Place.String())
		a.settle(a.note.Here)
	case joined != nil:
		a.joined = &attempt{Move: *joined, report: move.Report{Move: joined.ID, Phase: move.Announced}}
	case o.Note.Here != nil && o.Note.Here.Address() != c.Place.Address(): // the configuration has changed
		a.settle(nil)
	case len(a.note.At(c.Place, o.Configured).Outdated) < len(a.note.Outdated): // it has caught up with the members
		a.settle(nil)
	}
	if c.Place.Address() != o.Configured.Address() {
		o.Log.Info("the configuration names a metadata store that the cluster has left; change it when it suits", "remove", o.Configured.Address(), "set", c.Place.Address())
	}
	return a, nil
}

// openFirst opens the store in the note. That store may be off for good if the broker has not seen the end of a move,
// or if its log dirs are an older copy. So it also asks the target of that move and the store in the configuration, and
// returns one of them if it knows more than the note.
func (a *Agent) openFirst(ctx context.Context) (c *Connection, decided string, err error) {
	type answer struct {
		c       *Connection
		decided string
	}
	all, cancel := context.WithCancel(ctx)
	defer cancel()
	var answers []*answer
	var asking sync.WaitGroup
	ask := func(p move.Place, after time.Duration, decided string, knowsMore func(record) bool) {
		answer := &answer{decided: decided}
		answers = append(answers, answer)
		asking.Go(func() {
			if wait.Sleep(all, after) {
				if answer.c = a.await(all, p, knowsMore); answer.c != nil {
					cancel()
				}
			}
		})
	}
	n := a.note
	if m := n.Joined; m != nil {
		ask(m.To, targetAfter, m.ID, func(r record) bool { return r.WasEntered(m.ID) })
	}
	if p := a.o.Configured; !p.InBrokers() && p.Address() != n.Here.Address() {
		ask(p, configuredAfter, "", func(r record) bool { return r.Generation > n.Generation && r.State != move.Filled })
	}
	if c, err = a.o.Host.Open(all, n.Here, false); err != nil && len(answers) > 0 {
		wait.Sleep(all, othersFor)
	}
	cancel()
	asking.Wait()
	for _, answer := range answers {
		if answer.c == nil {
			continue
		}
		if c != nil {
			a.close(c)
		}
		c, decided, err = answer.c, answer.decided, nil
	}
	return c, decided, err
}

// await returns a store once its record fulfils a condition, or nil when ctx ends.
func (a *Agent) await(ctx context.Context, p move.Place, cond func(record) bool) *Connection {
	var c *Connection
	for ; ctx.Err() == nil; wait.Sleep(ctx, retryPause) {
		if c == nil {
			c, _ = a.o.Host.Open(ctx, p, false) // the error of the store in the note is the one to report
		}
		if c != nil {
			if r, err := readRecord(ctx, c.Store); err == nil && cond(r) {
				return c
			}
		}
	}
	if c != nil {
		a.close(c)
	}
	return nil
}

// locate follows the records from a store to the one that counts. It never closes first. It returns no connection with
// an error.
func (a *Agent) locate(ctx context.Context, first *Connection, decided string) (_ *Connection, r record, err error) {
	c := first
	for range hopsMax {
		if err = coord.Retry(ctx, func() (err error) { r, err = readRecord(ctx, c.Store); return err }); err != nil {
			break
		}
		d := move.Locate(r.Record, decided)
		switch {
		case d.Lost:
			err = fmt.Errorf("the cluster has moved to %s, but its metadata is not there. Restore a backup into an empty store, and name that in the configuration", c.Place)
		case d.Arrive:
			if err = arrive(ctx, c.Store, r); errors.Is(err, coord.ErrUnavailable) || errors.Is(err, coord.ErrUnknownOutcome) {
				err = nil // the next turn reads the record again
			}
		case d.Next == nil:
			return c, r, nil
		default:
			if c != first {
				a.close(c)
			}
			if c, decided = first, d.Decided; d.Next.Address() != first.Place.Address() {
				if c, err = a.o.Host.Open(ctx, d.Next, false); err != nil {
					return nil, r, fmt.Errorf("the cluster metadata is in %s: %w", d.Next, err)
				}
			}
		}
		if err != nil {
			break
		}
	}
	if c != first {
		a.close(c)
	}
	if err == nil {
		err = fmt.Errorf("no store has the cluster metadata: the records in %s lead in a circle, through %s", coord.EnginePath, c.Place)
	}
	return nil, r, err
}

// settle notes the present store in the log dirs, and sets the data of this broker's former etcd aside. left is the
// store that the cluster has left, or nil.
func (a *Agent) settle(left move.Place) {
	a.noting.Lock()
	defer a.noting.Unlock()
	here := a.place()
	if joined := a.note.Joined; !here.InBrokers() && (a.runsMember(left) || joined != nil && a.runsMember(joined.To)) {
		if err := a.o.Host.SetAside(); err != nil {
			a.o.Log.Warn("cannot set the data of this broker's former etcd aside; move it away before the next migration to etcd", "err", err)
		}
	}
	if err := a.saveLocked(a.note.At(here, a.o.Configured)); err != nil {
		a.o.Log.Error("cannot note the metadata store in the log dirs; before the former store is switched off, name this one in the configuration",
			"set", here.Address(), "err", err)
	}
}

func (a *Agent) saveLocked(n move.Note) error {
	n.Version, n.Serial, n.Generation = 1, a.note.Serial+1, a.known.Load().Generation
	err := a.o.Host.Save(n)
	a.note = n
	return err
}

// Fingerprint returns the last one of RememberMembers, also from before the start, or "".
func (a *Agent) Fingerprint() string {
	a.noting.Lock()
	defer a.noting.Unlock()
	return a.note.Fingerprint
}

// RememberMembers notes a new value of etcd.cluster for the present store, and the fingerprint of that etcd. The next
// start uses them.
func (a *Agent) RememberMembers(members, fingerprint string) error {
	a.noting.Lock()
	defer a.noting.Unlock()
	p := maps.Clone(a.place())
	if !p.InBrokers() {
		return nil // the cluster has just left these members
	}
	p[move.MembersKey] = members
	a.here.Store(&p)
	n := a.note.At(p, a.o.Configured)
	n.Joined, n.Fingerprint = a.note.Joined, fingerprint
	return a.saveLocked(n)
}

// use makes a store the present one.
func (a *Agent) use(c *Connection, r record) {
	a.noting.Lock()
	defer a.noting.Unlock()
	a.see(r.Record)
	a.here.Store(&c.Place)
	a.present.Store(c)
	a.generation = r.Generation
}

func (a *Agent) close(c *Connection) {
	if err := c.Close(); err != nil {
		a.o.Log.Warn("cannot close a metadata store that is no longer in use", "store", c.Place.String(), "err", err)
	}
}
