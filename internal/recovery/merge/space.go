package merge

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/volume"
	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// spaceTimeout limits the wait for a broker, because a client's request waits as well.
const spaceTimeout = 5 * time.Second

// indexShare is the divisor of a log's size that yields the allowance for its indexes.
const indexShare = 100

// spaceRequest asks a broker about its part in a merge that has not begun.
type spaceRequest struct {
	Topic      string
	StandIn    cluster.TopicID
	Partitions int32 // of the stand-in
	Restored   cluster.TopicID
}

type spaceResponse struct {
	Logs    map[int32]logSize // of the stand-in
	Volumes []volumeRoom
}

type logSize struct{ Bytes, End int64 }

type volumeRoom struct {
	// ID is the same for brokers that share the volume, as on a developer's machine.
	ID   string
	Room int64
	// Holds has the partitions of the deleted topic whose directories are here. TakesNew is set if others may come here.
	Holds    map[int32]bool
	TakesNew bool
}

func (s *Service) answerSpace(_ context.Context, q spaceRequest) (spaceResponse, error) {
	resp := spaceResponse{Logs: map[int32]logSize{}}
	for n := range q.Partitions {
		log, exists := s.o.Logs.Get(cluster.TopicPartition{Topic: q.Topic, Partition: n})
		if exists && log.TopicID() == q.StandIn {
			resp.Logs[n] = logSize{log.Size(), log.LogEndOffset()}
		}
	}
	volumes, held := s.o.Logs.Volumes(), s.o.Logs.Held(q.Restored)
	hasRoom := func(v *volume.Volume) bool { return v.HasRoom(volume.Copy) }
	for _, v := range volumes {
		room := volumeRoom{ID: fmt.Sprint(s.o.BootID, v.Device()), Room: s.o.Trash.RoomForMerge(v, q.Restored),
			Holds: map[int32]bool{}, TakesNew: hasRoom(v) || !slices.ContainsFunc(volumes, hasRoom)}
		for _, h := range held {
			if h.Volume() == v {
				room.Holds[h.Partition] = true
			}
		}
		resp.Volumes = append(resp.Volumes, room)
	}
	return resp, nil
}

// spaces has the responses of the live brokers.
type spaces map[cluster.BrokerID]spaceResponse

func (s *Service) askSpace(ctx context.Context, c topics.Copy) (spaces, error) {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	client := s.o.Peers.NewClient()
	defer client.Close()
	brokers := map[cluster.BrokerID]bool{}
	for _, topic := range []coord.Topic{c.From, c.To} {
		for _, assignment := range topic.Partitions {
			for _, id := range assignment.Replicas {
				brokers[id] = true
			}
		}
	}
	q := spaceRequest{Topic: c.Name, StandIn: c.From.ID, Partitions: int32(len(c.From.Partitions)), Restored: c.To.ID}
	var requests errgroup.Group
	var mu sync.Mutex
	all := spaces{}
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		if !s.o.Topics.Image().HasBroker(id) {
			continue
		}
		requests.Go(func() error {
			var resp spaceResponse
			if err := client.Call(ctx, id, klammapi.MergeSpacePath, q, &resp); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			all[id] = resp
			return nil
		})
	}
	return all, requests.Wait()
}

// sizes returns the size of the largest replica of each partition of the stand-in.
func (all spaces) sizes(standIn coord.Topic) (map[int32]logSize, error) {
	sizes := map[int32]logSize{}
	for _, n := range slices.Sorted(maps.Keys(standIn.Partitions)) {
		for _, id := range standIn.Partitions[n].Replicas {
			if resp, isLive := all[id]; isLive {
				sizes[n] = logSize{max(sizes[n].Bytes, resp.Logs[n].Bytes), max(sizes[n].End, resp.Logs[n].End)}
			}
		}
		if _, known := sizes[n]; !known {
			return nil, fmt.Errorf("all replicas of its partition %d are on brokers that are down", n)
		}
	}
	return sizes, nil
}

// demand is the part of a copy that goes to one volume.
type demand struct {
	brokers     []cluster.BrokerID
	bytes, room int64
}

// demands returns what a copy needs of each volume. A replica without a directory counts wherever it may get one.
func (all spaces) demands(sizes map[int32]logSize, restored coord.Topic) map[string]*demand {
	demands := map[string]*demand{}
	for source, size := range sizes {
		n := source % int32(len(restored.Partitions))
		for _, id := range restored.Partitions[n].Replicas {
			isHeld := slices.ContainsFunc(all[id].Volumes, func(v volumeRoom) bool { return v.Holds[n] })
			for _, v := range all[id].Volumes {
				if !v.Holds[n] && (isHeld || !v.TakesNew) {
					continue
				}
				if demands[v.ID] == nil {
					demands[v.ID] = &demand{room: v.Room}
				}
				d := demands[v.ID]
				d.bytes, d.room = d.bytes+size.Bytes+size.Bytes/indexShare, min(d.room, v.Room)
				if !slices.Contains(d.brokers, id) {
					d.brokers = append(d.brokers, id)
				}
			}
		}
	}
	return demands
}

// CheckCopy returns an error unless the volumes of all live replicas have room for the records of a merge.
func (s *Service) CheckCopy(ctx context.Context, c topics.Copy) cluster.APIError {
	all, err := s.askSpace(ctx, c)
	var sizes map[int32]logSize
	if err == nil {
		sizes, err = all.sizes(c.From)
	}
	if err != nil {
		return cluster.Errorf(cluster.ReplicaNotAvailable, "It is not known whether the records of the current topic '%s' "+
			"fit on the disks: %v. Try again when `klamm doctor` finds all brokers running.", c.Name, err)
	}
	for n, size := range sizes {
		if size.End > math.MaxInt32 { // see position
			return cluster.Errorf(cluster.PolicyViolation, "Partition %d of the current topic '%s' has had more than %d "+
				"records, which is the most that a restore can append.", n, c.Name, math.MaxInt32)
		}
	}
	demands := all.demands(sizes, c.To)
	for _, id := range slices.Sorted(maps.Keys(demands)) {
		if d := demands[id]; d.bytes > d.room {
			var brokers klammapi.Brokers
			for _, broker := range slices.Sorted(slices.Values(d.brokers)) {
				brokers = append(brokers, int32(broker))
			}
			return cluster.Errorf(cluster.PolicyViolation, "The records of the current topic '%s' do not fit: their copy "+
				"needs %s on a disk of %s, which can spare %s beside its other topics and its trash. Free space there, or add some.",
				c.Name, klammapi.Bytes(d.bytes), brokers.Named(), klammapi.Bytes(d.room))
		}
	}
	return cluster.APIError{}
}
