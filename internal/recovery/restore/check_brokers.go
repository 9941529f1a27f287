package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/broker/peers"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// This file asks the brokers whether they can take the replicas of a topic, before its restore begins.

// ServeRoom serves klammapi.BucketRoomPath. It says why this broker cannot take the replicas of a restore, or returns
// "". s may be nil.
func (s *Downloads) ServeRoom(ctx context.Context, body []byte) ([]byte, error) {
	if s == nil {
		return nil, bucket.ErrOff
	}
	return peers.Serve(ctx, body, s.answerRoom)
}

func (s *Downloads) answerRoom(ctx context.Context, needs []need) (problem string, _ error) {
	if err := s.checkDisks(); err != nil {
		return err.Error(), nil
	}
	_, err := awaitLayout(ctx, s.o.Logs, volume.Copy, needs)
	if errors.Is(err, commitlog.ErrNoRoom) {
		return err.Error(), nil
	}
	return "", err
}

func (s *Downloads) checkDisks() error {
	for _, v := range s.o.Logs.Volumes() {
		if v.Hangs() {
			return fmt.Errorf("the disk of %s hangs", v.Name())
		}
	}
	return nil
}

// roomTimeout is the time that a broker gets to say whether it has room.
const roomTimeout = 10 * time.Second

// askForRoom returns the problems of brokers. One that fails to answer the question checks its room when it
// begins to download. Only the controller's broker asks.
func (s *Restorer) askForRoom(ctx context.Context, needs map[cluster.BrokerID][]need) map[cluster.BrokerID]string {
	if !s.o.IsController() {
		return nil
	}
	client := s.o.Peers.NewClient() // no call is repeated, so none must meet a dead connection
	defer client.Close()
	var mu sync.Mutex
	var asking sync.WaitGroup
	problems := map[cluster.BrokerID]string{}
	for id, own := range needs {
		asking.Go(func() {
			problem, began := "", time.Now()
			ctx, cancel := context.WithTimeout(ctx, roomTimeout)
			defer cancel()
			err := client.Call(ctx, id, klammapi.BucketRoomPath, own, &problem)
			if err != nil && len(own) == 0 && time.Since(began) >= roomTimeout { // with needs, it may wait for a purge
				problem = "it does not respond"
			}
			mu.Lock()
			defer mu.Unlock()
			if problem != "" {
				problems[id] = problem
			}
		})
	}
	asking.Wait()
	return problems
}

// healthyBrokers returns the brokers that can get replicas, and notes about the running ones that cannot.
func (s *Restorer) healthyBrokers(ctx context.Context) (brokers []cluster.BrokerRack, notes []string, _ error) {
	retired, err := coord.ReadRetired(ctx, s.o.Store)
	if err != nil {
		return nil, nil, err
	}
	running, needs := s.o.Topics.Image().Brokers(), map[cluster.BrokerID][]need{}
	for _, b := range running {
		needs[b.ID] = nil
	}
	problems := s.askForRoom(ctx, needs)
	for _, b := range running {
		switch {
		case slices.Contains(retired, b.ID):
		case problems[b.ID] != "":
			notes = append(notes, fmt.Sprintf("Broker %d gets no replica, because %s.", b.ID, problems[b.ID]))
		default:
			brokers = append(brokers, cluster.BrokerRack{ID: b.ID, Rack: b.Rack})
		}
	}
	if len(brokers) == 0 {
		return nil, nil, refuse("no broker can take replicas; see `klamm doctor`. %s", strings.Join(notes, " "))
	}
	return brokers, notes, nil
}

// checkRoom refuses replicas that do not fit on their brokers.
func (s *Restorer) checkRoom(ctx context.Context, t archive.Topic, replicas [][]cluster.BrokerID) error {
	needs := map[cluster.BrokerID][]need{}
	for n, saved := range t.Partitions {
		for _, id := range replicas[n] {
			needs[id] = append(needs[id], needOf(saved))
		}
	}
	problems := s.askForRoom(ctx, needs)
	if len(problems) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(problems)))
	return refuse("broker %d: %s", first, problems[first])
}
