package coord

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/protocol/cluster"
)

// ReservationsPath is the parent of the topic names that are reserved for a restore. Each write below it also writes
// TrashPath, which brokers watch.
const ReservationsPath = KlammPath + "/reserved"

// ReservationPath returns the path of a Reservation.
func ReservationPath(topic string) string { return ReservationsPath + "/" + topic }

// A Reservation keeps a name for a topic in the trash, while the topic that has the name is deleted. Clients would
// auto-create the name again otherwise.
type Reservation struct {
	TopicID  cluster.TopicID // the topic that returns
	Replaces cluster.TopicID // the topic that had the name
	// UntilMs ends the reservation of a swap, whose client may have stopped.
	UntilMs int64
	// Merge is set if the records of the replaced topic are appended to the restored one. The brokers do that work, and
	// the reservation lasts until it is done.
	Merge *Merge
}

// Merge is the state of a restore that appends the records of a stand-in: the topic that was created in place of the
// deleted one.
type Merge struct {
	Settings map[string]string `json:"settings,omitempty"` // replace those that the topic had
	Plan     *MergePlan        `json:"plan,omitempty"`     // nil until the stand-in is in the trash
}

// A MergePlan has the decisions that each attempt of a merge must share.
type MergePlan struct {
	// ProducerID is that of the appended batches.
	ProducerID int64 `json:"producer_id"`
	// Partitioner was only set by release 0.5.0, which then moved keyed records to other partitions.
	Partitioner string `json:"partitioner,omitempty"`
	// Starts are the log start offsets of the restored topic. Those that are 0 are left out.
	Starts map[int32]int64 `json:"starts,omitempty"`
	// StandInEnds are the log end offsets of the stand-in, and Trimmed has its partitions that do not begin at 0. Releases
	// before 0.7.0 set neither.
	StandInEnds map[int32]int64 `json:"stand_in_ends,omitempty"`
	Trimmed     []int32         `json:"trimmed,omitempty"`
	// Unacked has, for partitions of the stand-in, the offset from which no batch was acknowledged with acks=all.
	Unacked map[int32]int64 `json:"unacked,omitempty"`
	// Retried has, by partition, the fingerprints of such batches in the restored topic. Their producers may have sent
	// them to the stand-in again.
	Retried map[int32][]string `json:"retried,omitempty"`
	// RetriedFrom has the offsets of these batches. Release 0.5.0 has not set it.
	RetriedFrom map[int32]int64 `json:"retried_from,omitempty"`
}

// Merged is the result of a merge. It is stored with the stand-in, which stays in the trash.
type Merged struct {
	Into       string  `json:"into"` // the id of the restored topic
	Records    int64   `json:"records"`
	Incomplete []int32 `json:"incomplete,omitempty"` // partitions of the stand-in that may have lacked records
}

// Holds reports whether the reservation is in force at a time.
func (r Reservation) Holds(nowMs int64) bool { return r.Merge != nil || nowMs < r.UntilMs }

// Needs reports whether a topic is part of a merge. It must then be neither purged nor restored in another way.
func (r Reservation) Needs(id cluster.TopicID) bool {
	return r.Merge != nil && (id == r.TopicID || id == r.Replaces)
}

type reservationJSON struct {
	Version  int32  `json:"version"`
	TopicID  string `json:"topic_id"`
	Replaces string `json:"replaces"`
	Until    int64  `json:"until,omitempty"`
	Merge    *Merge `json:"merge,omitempty"`
}

// EncodeReservation returns the data of a Reservation.
func EncodeReservation(r Reservation) []byte {
	return compress(mustJSON(reservationJSON{1, r.TopicID.String(), r.Replaces.String(), r.UntilMs, r.Merge}))
}

// DecodeReservation decodes a Reservation.
func DecodeReservation(data []byte) (Reservation, error) {
	var j reservationJSON
	if err := decodeCompressed("reserved topic name", data, &j); err != nil {
		return Reservation{}, err
	}
	id, err1 := cluster.ParseTopicID(j.TopicID)
	replaces, err2 := cluster.ParseTopicID(j.Replaces)
	if err1 != nil || err2 != nil || j.Version != 1 {
		return Reservation{}, errors.New("decode reserved topic name: want version 1, topic_id and replaces")
	}
	return Reservation{id, replaces, j.Until, j.Merge}, nil
}

// Reservation adds the reservation of a name.
func (r *Reads) Reservation(topic string) *Found[Reservation] {
	return Read(r, ReservationPath(topic), DecodeReservation)
}

// ReadReservation returns the reservation of a name. Its Value is zero if there is none. A node that cannot be read is
// an error.
func ReadReservation(ctx context.Context, s Store, topic string) (*Found[Reservation], error) {
	var reads Reads
	found := reads.Reservation(topic)
	err := reads.Do(ctx, s)
	if err == nil && found.Exists() {
		err = found.Err
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ReservationPath(topic), err)
	}
	return found, nil
}

// ReadReservations returns all reservations by name. One that cannot be read is the zero value.
func ReadReservations(ctx context.Context, s Store) (map[string]Reservation, error) {
	names, err := List(ctx, s, ReservationsPath)
	if err != nil {
		return nil, fmt.Errorf("list reserved topic names: %w", err)
	}
	var reads Reads
	found := make([]*Found[Reservation], len(names))
	for i, name := range names {
		found[i] = reads.Reservation(name)
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read reserved topic names: %w", err)
	}
	all := make(map[string]Reservation, len(names))
	for i, name := range names {
		if found[i].Exists() {
			all[name] = found[i].Value
		}
	}
	return all, nil
}

// AnnounceTrash returns the write that makes all brokers read the trash and the reservations again.
func AnnounceTrash() Op { return Set(TrashPath, nil, AnyVersion) }
