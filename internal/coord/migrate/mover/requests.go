package mover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/klammapi"
)

func refusal(text string) error {
	return &klammapi.Refusal{Status: http.StatusPreconditionFailed, Text: text}
}

// Plan returns the move that a request would begin, or a *klammapi.Refusal. It changes nothing.
func (a *Agent) Plan(ctx context.Context, req klammapi.EngineMove) (move.Move, error) {
	_, m, err := a.plan(ctx, req)
	return m, err
}

// Ask begins a move and returns its id. The brokers then carry it out by themselves.
func (a *Agent) Ask(ctx context.Context, req klammapi.EngineMove) (klammapi.EnginePlan, error) {
	c := a.Present()
	r, m, err := a.plan(ctx, req)
	if err != nil {
		return klammapi.EnginePlan{}, err
	}
	id, err := coord.ClusterID(ctx, c.Store)
	if err == nil && c == a.Present() {
		_, err = c.Store.Multi(ctx, r.replace(r.Begin(id, m)))
	} else if err == nil {
		err = coord.ErrBadVersion
	}
	if errors.Is(err, coord.ErrBadVersion) || errors.Is(err, coord.ErrNodeExists) {
		err = errUnderWay
	}
	return klammapi.EnginePlan{Move: m.ID, From: m.From.String(), To: m.To.String()}, err
}

var errUnderWay = refusal("another migration is under way; see klamm engine status")

func (a *Agent) plan(ctx context.Context, req klammapi.EngineMove) (r record, m move.Move, err error) {
	c := a.Present()
	if r, err = readRecord(ctx, c.Store); err != nil {
		return r, m, err
	}
	if r.Move != nil || r.Generation != a.known.Load().Generation {
		return r, m, errUnderWay
	}
	brokers, err := readRoster(ctx, c.Store, "")
	if err != nil {
		return r, m, err
	}
	m = move.Move{ID: rand.Text(), From: a.place(), DryRun: req.DryRun, AskedMs: time.Now().UnixMilli(), FreezeMs: cmp.Or(req.FreezeMs, move.DefaultFreezeMs)}
	if m.To, err = targetOf(req, m.From, r.Previous, brokers.Running()); err != nil {
		return r, m, err
	}
	if why := brokers.Objection(m); why != "" {
		return r, m, refusal(why)
	}
	return r, m, nil
}

// membersPort is the port of the members that a request does not name.
const membersPort = "2380"

// targetOf returns the place that a request names, or else the one from which the cluster came, or else an etcd in
// the first brokers.
func targetOf(req klammapi.EngineMove, here, previous move.Place, running []move.Broker) (move.Place, error) {
	to := move.PlaceOf(req.Settings)
	switch isNamed := !to.IsSingle(); {
	case req.To != "etcd" && req.To != "zookeeper":
		return nil, refusal(fmt.Sprintf("%q is no metadata store; use etcd or zookeeper", req.To))
	case isNamed && to.Engine() != req.To:
		return nil, refusal(fmt.Sprintf("%s is no address of %s", to.Address(), req.To))
	case isNamed:
	case here.Engine() == req.To:
		return nil, refusal(fmt.Sprintf("the cluster metadata is in %s already; another store of that kind needs its address", here))
	case previous != nil && previous.Engine() == req.To:
		to = maps.Clone(previous)
	case req.To == "zookeeper":
		return nil, refusal("the cluster has not come from a ZooKeeper; name one with --zookeeper HOST:PORT/CHROOT")
	case len(running) > 1:
		var members, hosts []string
		for _, b := range running[:min(3, (len(running)-1)|1)] { // one of two, because two members need each other
			host, _, _ := net.SplitHostPort(b.Address)
			if slices.Contains(hosts, host) {
				return nil, refusal("several brokers share the host " + host + "; give each member of etcd its own port with --members ID@HOST:PORT,...")
			}
			members, hosts = append(members, fmt.Sprintf("%d@%s", b.ID, net.JoinHostPort(host, membersPort))), append(hosts, host)
		}
		to = move.Place{move.MembersKey: strings.Join(members, ",")}
	}
	for key, value := range req.Settings {
		switch {
		case key == move.ZooKeeperKey || key == move.MembersKey || key == move.EndpointsKey:
		case !strings.HasPrefix(key, req.To+".") || key == "etcd.data.dir":
			return nil, refusal(fmt.Sprintf("%s is no setting for the connection to %s that all brokers can share", key, req.To))
		default:
			to[key] = value
		}
	}
	return to, nil
}

// Abort takes back the move that is under way. It returns a *klammapi.Refusal if there is none, or if it is decided.
func (a *Agent) Abort(ctx context.Context, by string) error {
	c := a.Present()
	r, err := readRecord(ctx, c.Store)
	if err != nil {
		return err
	}
	if r.Move == nil {
		return refusal("no migration is under way")
	}
	did, err := takeBack(ctx, c.Store, r.Move.ID, by+" has aborted it", move.Figures{})
	if err == nil && !did {
		return refusal("the migration has ended already; see klamm engine status")
	}
	return err
}

// Status describes the store of this broker, and the move that is under way. If the store does not answer, it describes
// the last record that the broker has seen.
func (a *Agent) Status(ctx context.Context) klammapi.Engine {
	ctx, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	c := a.Present()
	r, err := readRecord(ctx, c.Store)
	if err != nil {
		r.Record = *a.known.Load()
	}
	out := a.describe(r.Record)
	if out.Move != nil && r.IsUndecided() && err == nil {
		brokers, _ := readRoster(ctx, c.Store, r.Move.ID) // without them, the status says less
		out.Move.Running, out.Move.WaitsFor = len(brokers.Running()), brokers.Behind(move.Registered)
	}
	return out
}

// Known is Status without a call to the store.
func (a *Agent) Known() klammapi.Engine { return a.describe(*a.known.Load()) }

func (a *Agent) describe(r move.Record) klammapi.Engine {
	here := a.place()
	out := klammapi.Engine{Engine: here.Engine(), Store: here.String(), Setting: here.Address(), Configured: a.o.Configured.Address(),
		Generation: r.Generation}
	if r.Previous != nil {
		out.Previous = r.Previous.String()
	}
	if m := r.Move; m != nil {
		out.Move = &klammapi.RunningMove{ID: m.ID, To: m.To.String(), State: string(r.State), DryRun: m.DryRun, Asked: time.UnixMilli(m.AskedMs), FreezeMs: m.FreezeMs}
		out.Move.Stuck = a.known.Load().Is(r.State, m.ID) && r.IsStuck(time.Since(*a.since.Load()).Milliseconds())
	}
	if o := r.Last; o != nil {
		out.Last = &klammapi.EndedMove{ID: o.Move, To: o.To, Moved: o.Moved, Reason: o.Reason, Nodes: o.Nodes, Bytes: klammapi.Bytes(o.Bytes), CopyMs: o.CopyMs,
			Changed: o.Changed, FrozenMs: o.FrozenMs}
	}
	return out
}
