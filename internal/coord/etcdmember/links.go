package etcdmember

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"

	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// links send requests to other members, even before this member is part of their cluster.
type links struct {
	tls    etcdstore.TLS
	client *http.Client
}

// answerBytesMax limits the size of an answer of another member.
const answerBytesMax = 1 << 20

func newLinks(c MemberConfig) (*links, error) {
	rt, err := peerTransport(c.TLS, peerProbeTimeout, 0)
	if err != nil {
		return nil, err
	}
	return &links{tls: c.TLS, client: &http.Client{Transport: rt, Timeout: peerProbeTimeout}}, nil
}

func (l *links) close() { l.client.CloseIdleConnections() }

// members requests the list of all members from a member.
func (l *links) members(ctx context.Context, p Peer) (rules.List, error) {
	var out []*membership.Member
	if _, err := l.get(ctx, p, "/members", &out); err != nil {
		return nil, err
	}
	return listOfServer(out), nil
}

// versionDecided reports whether one of the peers knows the etcd version of its cluster. A new cluster serves requests
// before its leader has decided that version, and etcd refuses to join it until then.
func (l *links) versionDecided(ctx context.Context, peers []Peer) bool {
	return slices.ContainsFunc(peers, func(p Peer) bool {
		var v version.Versions
		_, err := l.get(ctx, p, "/version", &v)
		return err == nil && v.Cluster != "not_decided"
	})
}

// outside returns the peers that answer as members of another etcd cluster.
func (l *links) outside(ctx context.Context, peers []Peer, cluster types.ID) []string {
	var out []string
	for _, p := range peers {
		header, err := l.get(ctx, p, "/members", new([]*membership.Member))
		if err == nil && header.Get("X-Etcd-Cluster-ID") != cluster.String() {
			out = append(out, p.String())
		}
	}
	slices.Sort(out)
	return out
}

// get decodes a member's JSON response into out, and returns its header.
func (l *links) get(ctx context.Context, p Peer, path string, out any) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.tls.URL(p.Addr)+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := l.client.Do(req)
	if err != nil {
		return nil, etcdstore.DialReason(err)
	}
	defer func() { _ = resp.Body.Close() }() // read to its end below, or not needed
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("answered %s: no etcd member listens there", resp.Status)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, answerBytesMax))
	if err != nil {
		return nil, etcdstore.DialReason(err)
	}
	if err := json.Unmarshal(body, out); err != nil {
		return nil, errors.New("did not answer as an etcd member")
	}
	return resp.Header, nil
}

// ask sends the request to all peers at the same time. For each it sets either answers[i] or errs[i].
func (l *links) ask(ctx context.Context, peers []Peer) (answers []rules.List, errs []error) {
	answers, errs = make([]rules.List, len(peers)), make([]error, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() { answers[i], errs[i] = l.members(ctx, p) })
	}
	wg.Wait()
	return answers, errs
}

// firstToAnswer asks all peers at the same time, and returns the index of the first that answers.
func (l *links) firstToAnswer(ctx context.Context, peers []Peer) (index int, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered := make(chan int, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() {
			if _, err := l.members(ctx, p); err == nil {
				answered <- i
				cancel()
			}
		})
	}
	wg.Wait()
	close(answered)
	index, ok = <-answered
	return index, ok
}

// missing returns the members that do not answer, with the reason.
func (l *links) missing(ctx context.Context, peers []Peer) []string {
	_, errs := l.ask(ctx, peers)
	var out []string
	for i, err := range errs {
		if err != nil {
			out = append(out, fmt.Sprintf("%s (%v)", peers[i], err))
		}
	}
	return out
}
