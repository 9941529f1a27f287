package merge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

const (
	readBytes = 2<<20 - 4<<10 // with its headers, a response fits into a pooled buffer
	// readerIdle is the time for which a log stays loaded between two requests.
	readerIdle = 30 * time.Second
)

var (
	errNotHeld  = errors.New("it no longer has its replica of the deleted topic")
	errStopping = errors.New("it is stopping")
)

// source is a partition of a stand-in.
type source struct {
	TopicID   cluster.TopicID
	Marker    int64 // of its deletion
	Partition int32
}

// readRequest asks for the batches of a source that a consumer with read_committed would get.
type readRequest struct {
	Source source
	Offset int64
	// End is the log end offset for which the broker was chosen. It may have lost records since, as in a power cut.
	End int64
	// Commits has the outcomes of transactions that have ended since the deletion, by producer id.
	Commits map[int64]bool
}

type readResponse struct {
	Start int64 // the log start offset, which can be inside the first batch
	Next  int64
	AtEnd bool
	// OpenProducer is set if the batch at Next is of a transaction whose outcome is not known.
	OpenProducer *int64
	OpenEpoch    int16
}

func (s *Service) answerRead(_ context.Context, q readRequest, _ []byte) (readResponse, []byte, error) {
	return s.read(q, make([]byte, readBytes))
}

// read returns about as many bytes as buf has, and in its memory unless a single batch is larger.
func (s *Service) read(q readRequest, buf []byte) (resp readResponse, data []byte, _ error) {
	s.readers.Lock()
	defer s.readers.Unlock()
	r, err := s.readers.getLocked(q.Source)
	if err != nil {
		return resp, nil, err
	}
	if r.End() < q.End {
		return resp, nil, fmt.Errorf("its replica of the deleted topic ends at offset %d instead of %d", r.End(), q.End)
	}
	batches, err := r.Batches(q.Offset, buf)
	resp = readResponse{Start: r.Start(), Next: q.Offset, AtEnd: len(batches) == 0}
	data = buf[:0] // a batch only moves over those before it
	for _, b := range batches {
		isCommitted, isKnown := !r.IsAborted(&b), true
		if r.IsOpen(&b) {
			isCommitted, isKnown = q.Commits[b.ProducerID]
		}
		if !isKnown {
			resp.OpenProducer, resp.OpenEpoch = &b.ProducerID, b.ProducerEpoch
			break
		}
		if isCommitted && !b.IsControl() {
			data = append(data, b.Raw...)
		}
		resp.Next = b.NextOffset()
	}
	if resp.AtEnd {
		s.readers.closeLocked(q.Source)
	}
	return resp, data, err
}

// readers keeps logs loaded between requests, because each load checks the records that were never synced.
type readers struct {
	logs *commitlog.Manager

	sync.Mutex
	open map[source]*reader // nil after close
}

type reader struct {
	*commitlog.HeldReader
	used time.Time
}

func (rs *readers) getLocked(of source) (*reader, error) {
	if rs.open == nil {
		return nil, errStopping
	}
	if rs.open[of] == nil {
		held := rs.logs.Held(of.TopicID)
		at := slices.IndexFunc(held, func(h commitlog.HeldLog) bool { return h.Partition == of.Partition })
		if at < 0 {
			return nil, errNotHeld
		}
		r, err := rs.logs.ReadHeld(held[at])
		if err != nil {
			return nil, err
		}
		rs.open[of] = &reader{HeldReader: r}
	}
	rs.open[of].used = time.Now()
	return rs.open[of], nil
}

func (rs *readers) closeLocked(of source) {
	rs.open[of].Close()
	delete(rs.open, of)
}

func (rs *readers) closeIdle() {
	rs.Lock()
	defer rs.Unlock()
	for of, r := range rs.open {
		if time.Since(r.used) > readerIdle {
			rs.closeLocked(of)
		}
	}
}

func (rs *readers) close() {
	rs.Lock()
	defer rs.Unlock()
	for of := range rs.open {
		rs.closeLocked(of)
	}
	rs.open = nil
}
