package coord

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// A broker whose process has ended stays registered until its session expires. Its peers can evict it earlier:
//
//  1. A peer marks it as suspected (Suspect).
//  2. A broker that runs removes the mark (AnswerSuspicion).
//  3. If the mark is still there a moment later, the peer deletes the registration, and /controller if the broker
//     holds it (Evict). For the controller, that is the same as the end of the session.
//
// A broker that runs but has answered too late finds its registration gone, and registers again. Kafka's brokers
// would not. So only a broker with a node below WatchedPath can be evicted.

// WatchedPath is the parent of an ephemeral node for each broker that its peers may evict. The node is empty unless the
// broker is suspected.
const WatchedPath = KlammPath + "/watched"

const suspectedMark = "suspected"

// WatchedBrokerPath returns the path of a broker's node below WatchedPath.
func WatchedBrokerPath(id cluster.BrokerID) string { return WatchedPath + "/" + strconv.Itoa(int(id)) }

// Watched is one registration of a broker that its peers may evict.
type Watched struct {
	Broker  cluster.BrokerID
	Session int64
}

// ReadWatched returns the registrations of the brokers that may be evicted.
func ReadWatched(ctx context.Context, s Store) (map[Watched]BrokerNode, error) {
	names, err := List(ctx, s, WatchedPath)
	if err != nil {
		return nil, fmt.Errorf("list the watched brokers: %w", err)
	}
	var reads Reads
	marks, registrations := map[cluster.BrokerID]*Found[struct{}]{}, Registrations{}
	for _, name := range names {
		if id, ok := ParseBrokerName(name); ok {
			marks[id], registrations[id] = reads.Presence(WatchedBrokerPath(id)), reads.Broker(id)
		}
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read the watched brokers: %w", err)
	}
	out := map[Watched]BrokerNode{}
	for id, r := range registrations {
		if session := r.Stat.EphemeralOwner; r.Err == nil && session != 0 && marks[id].belongsTo(session) {
			out[Watched{id, session}] = r.Value
		}
	}
	return out, nil
}

func (f *Found[T]) belongsTo(session int64) bool {
	return f.WasRead() && f.Stat.EphemeralOwner == session
}

// Suspicion is a mark that a broker has to remove.
type Suspicion struct {
	Watched
	version int32 // of the node with the mark
}

// Suspect marks a broker, unless another peer has done so. It returns ErrNoNode if this registration is no longer
// watched. It is safe to repeat.
func Suspect(ctx context.Context, s Store, w Watched) (Suspicion, error) {
	for {
		node, err := s.Get(ctx, WatchedBrokerPath(w.Broker))
		if err == nil && node.Stat.EphemeralOwner != w.Session {
			err = ErrNoNode
		}
		if err == nil && len(node.Data) == 0 {
			_, err = s.Multi(ctx, Set(node.Path, []byte(suspectedMark), node.Stat.Version))
			node.Stat.Version++
		}
		if err == nil {
			return Suspicion{w, node.Stat.Version}, nil
		}
		if !errors.Is(err, ErrBadVersion) {
			return Suspicion{}, fmt.Errorf("suspect broker %d: %w", w.Broker, err)
		}
	}
}

// ErrAnswered reports that a suspected broker has removed the mark.
var ErrAnswered = errors.New("the broker has answered")

// Evict deletes the registration of a broker that has not answered, and /controller if it belongs to the same session.
// It returns ErrAnswered, or ErrNoNode if the registration has ended in another way. It is safe to repeat.
func Evict(ctx context.Context, s Store, of Suspicion) error {
	for {
		var reads Reads
		// The epoch is read first. Every election changes it, so its check proves that /controller was not replaced.
		epoch, controller := reads.Presence(ControllerEpochPath), reads.Presence(ControllerPath)
		mark, registration := reads.Presence(WatchedBrokerPath(of.Broker)), reads.Presence(BrokerPath(of.Broker))
		err := reads.Do(ctx, s)
		switch {
		case err != nil:
		case !mark.belongsTo(of.Session) || !registration.belongsTo(of.Session):
			err = ErrNoNode
		case mark.Stat.Version != of.version:
			err = ErrAnswered
		default:
			ops := []Op{Delete(mark.Path, mark.Stat.Version), Delete(registration.Path, AnyVersion)}
			if controller.belongsTo(of.Session) && epoch.WasRead() {
				ops = append(ops, Check(epoch.Path, epoch.Stat.Version), Delete(controller.Path, AnyVersion))
			}
			if _, err = s.Multi(ctx, ops...); errors.Is(err, ErrBadVersion) || errors.Is(err, ErrNoNode) {
				continue // a node has changed since it was read
			}
		}
		if err != nil {
			return fmt.Errorf("evict broker %d: %w", of.Broker, err)
		}
		return nil
	}
}

// ErrEvicted reports that a broker's registration is gone although its session lasts.
var ErrEvicted = errors.New("the registration was removed")

// AnswerSuspicion removes the mark from the node of a registered broker, and creates the node if it is missing. It
// returns ErrEvicted if the broker has to register again. It is safe to repeat.
func AnswerSuspicion(ctx context.Context, s Store, sess Session, id cluster.BrokerID) error {
	var reads Reads
	mark, registration := reads.Presence(WatchedBrokerPath(id)), reads.Presence(BrokerPath(id))
	err := reads.Do(ctx, s)
	switch {
	case err != nil:
	case registration.Exists() && !registration.WasRead():
		err = registration.Err
	case !registration.belongsTo(sess.ID()):
		err = ErrEvicted
	case !mark.belongsTo(sess.ID()):
		err = createWatched(ctx, s, sess, mark)
	case len(mark.Data) > 0:
		_, err = s.Multi(ctx, Set(mark.Path, nil, AnyVersion))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", mark.Path, err)
	}
	return nil
}

// createWatched creates a broker's node, in place of one that an earlier session has left.
func createWatched(ctx context.Context, s Store, sess Session, old *Found[struct{}]) error {
	if old.Exists() {
		if _, err := s.Multi(ctx, Delete(old.Path, old.Stat.Version)); err != nil {
			return err
		}
	}
	_, err := s.Multi(ctx, CreateEphemeral(old.Path, nil, sess))
	if errors.Is(err, ErrNoNode) {
		if err = EnsurePath(ctx, s, WatchedPath, nil); err == nil {
			_, err = s.Multi(ctx, CreateEphemeral(old.Path, nil, sess))
		}
	}
	return err
}
