package coord

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
)

// RegisterOptions configures how RegisterBroker handles an existing registration.
type RegisterOptions struct {
	// PreviousSession is the id of an ended session of this process, or 0. Its registration is replaced immediately.
	PreviousSession int64
	// Wait is the time to wait until a conflicting registration is deleted. After a crash that happens when the session
	// expires, so Wait should be a little longer than the session's ttl. With 0, a conflict is an error at once, as in
	// Kafka.
	Wait time.Duration
}

// BrokerConflictError reports that a live broker has the id or an endpoint of a broker that is starting.
type BrokerConflictError struct {
	ID       cluster.BrokerID   // of the starting broker
	Wanted   []cluster.Endpoint // of the starting broker
	Endpoint *cluster.Endpoint  // the endpoint of both brokers; nil if the conflict is the id
	HolderID cluster.BrokerID
	Holder   []cluster.Endpoint
	Session  int64 // the session of the holder's registration
}

// Error returns a message with both brokers.
func (e *BrokerConflictError) Error() string {
	if e.Endpoint != nil {
		return fmt.Sprintf("broker %d cannot advertise %s:%d: live broker %d (%s) advertises it already",
			e.ID, e.Endpoint.Host, e.Endpoint.Port, e.HolderID, formatEndpoints(e.Holder))
	}
	return fmt.Sprintf("broker id %d (%s) is in use by a live broker (%s, session %#x)",
		e.ID, formatEndpoints(e.Wanted), formatEndpoints(e.Holder), e.Session)
}

func formatEndpoints(endpoints []cluster.Endpoint) string {
	names := make([]string, len(endpoints))
	for i, e := range endpoints {
		names[i] = formatEndpoint(e)
	}
	return strings.Join(names, ",")
}

// RegisterBroker creates the broker's registration under the session. The broker epoch is the creation id of the node.
// It returns a *BrokerConflictError if another live broker has the same id or advertises the same host:port. It accepts
// an earlier registration of the same session.
//
// Kafka: KafkaServer.checkDuplicateEndpoints, KafkaZkClient.CheckedEphemeral.
func RegisterBroker(ctx context.Context, s Store, sess Session, id cluster.BrokerID, n BrokerNode, o RegisterOptions) (cluster.BrokerEpoch, error) {
	w := s.NewWatcher()
	defer w.Close()
	w.Add(BrokerIDsPath, WatchChildren)
	waiting, stop := context.WithTimeout(ctx, o.Wait)
	defer stop()
	for {
		epoch, err := tryRegister(ctx, s, sess, id, n, o.PreviousSession)
		var conflict *BrokerConflictError
		if !errors.As(err, &conflict) {
			return epoch, err
		}
		if _, waitErr := w.Next(waiting); waitErr != nil {
			return cluster.NoBrokerEpoch, err
		}
	}
}

func tryRegister(ctx context.Context, s Store, sess Session, id cluster.BrokerID, n BrokerNode, previous int64) (cluster.BrokerEpoch, error) {
	if err := checkEndpoints(ctx, s, id, n); err != nil {
		return cluster.NoBrokerEpoch, err
	}
	path, data := BrokerPath(id), EncodeBroker(n)
	for {
		// Kafka creates the node empty and then sets it, so the data version of a live registration is at least 1.
		results, err := s.Multi(ctx, CreateEphemeral(path, nil, sess), Set(path, data, 0))
		if err == nil {
			return cluster.BrokerEpoch(results[1].Stat.Czxid), nil
		}
		if !errors.Is(err, ErrNodeExists) && !errors.Is(err, ErrUnknownOutcome) {
			return cluster.NoBrokerEpoch, fmt.Errorf("register broker %d: %w", id, err)
		}
		node, readErr := s.Get(ctx, path)
		switch {
		case errors.Is(readErr, ErrNoNode):
			continue // deleted in the meantime, or not applied; a second registration cannot be created
		case readErr != nil:
			return cluster.NoBrokerEpoch, fmt.Errorf("register broker %d: %w", id, readErr)
		case node.Stat.EphemeralOwner == sess.ID():
			return cluster.BrokerEpoch(node.Stat.Czxid), nil
		case previous != 0 && node.Stat.EphemeralOwner == previous:
			// ZOOKEEPER-2985: the engine may still have the node of a session that has ended for this process.
			_, delErr := s.Multi(ctx, Delete(path, node.Stat.Version))
			if delErr != nil && !errors.Is(delErr, ErrNoNode) && !errors.Is(delErr, ErrBadVersion) {
				return cluster.NoBrokerEpoch, fmt.Errorf("replace registration of broker %d: %w", id, delErr)
			}
		default:
			conflict := &BrokerConflictError{ID: id, Wanted: n.Endpoints, HolderID: id, Session: node.Stat.EphemeralOwner}
			if holder, err := DecodeBroker(node.Data); err == nil {
				conflict.Holder = holder.Endpoints
			}
			return cluster.NoBrokerEpoch, conflict
		}
	}
}

// checkEndpoints returns an error if another live broker advertises the same host:port.
func checkEndpoints(ctx context.Context, s Store, id cluster.BrokerID, n BrokerNode) error {
	nodes, err := readChildren(ctx, s, BrokerIDsPath)
	if err != nil {
		return fmt.Errorf("read registered brokers: %w", err)
	}
	for _, node := range nodes {
		other, isBroker := ParseBrokerPath(node.Path)
		holder, err := DecodeBroker(node.Data)
		if !isBroker || other == id || err != nil {
			continue // a registration that cannot be decoded has no endpoints to compare
		}
		for _, mine := range n.Endpoints {
			for _, theirs := range holder.Endpoints {
				if mine.Host == theirs.Host && mine.Port == theirs.Port {
					return &BrokerConflictError{
						ID: id, Wanted: n.Endpoints, Endpoint: &mine,
						HolderID: other, Holder: holder.Endpoints, Session: node.Stat.EphemeralOwner,
					}
				}
			}
		}
	}
	return nil
}

// readChildren reads the direct children of a node. It skips those that are deleted in the meantime or cannot be read
// for lack of permission.
func readChildren(ctx context.Context, s Store, parent string) ([]Node, error) {
	names, err := s.Children(ctx, parent)
	if err != nil {
		return nil, err
	}
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = parent + "/" + name
	}
	reads, err := s.GetMany(ctx, paths)
	if err != nil {
		return nil, err
	}
	var nodes []Node
	for _, r := range reads {
		switch {
		case r.Err == nil:
			nodes = append(nodes, r.Node)
		case !errors.Is(r.Err, ErrNoNode) && !errors.Is(r.Err, ErrNoPermission):
			return nil, r.Err
		}
	}
	return nodes, nil
}
