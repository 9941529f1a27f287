package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
)

// skimmedMax limits the bytes of a Produce request that skimProduce keeps.
const skimmedMax = 1 << 20

// skimmer copies the fields of a frame from the network, and drops its records.
type skimmer struct {
	from    *bufio.Reader
	left    int // bytes of the frame
	kept    []byte
	compact bool
	err     error
}

// skimProduce reads a Produce request of n bytes that does not fit into memory. It returns the frame with empty
// records, so that the producer can get an error for each partition. A closed connection would only make it retry.
func skimProduce(from *bufio.Reader, n int) ([]byte, error) {
	s := &skimmer{from: from, left: n}
	version := int16(s.number(4)) // after the key
	s.copy(4)
	s.copy(s.length(2)) // the client id is never compact
	s.compact = version >= 9
	s.tags()
	if version >= 3 {
		s.copy(s.length(2))
	}
	s.copy(2 + 4)
	for topics := s.length(4); topics > 0 && s.err == nil; topics-- {
		if version >= 13 {
			s.copy(16)
		} else {
			s.copy(s.length(2))
		}
		for partitions := s.length(4); partitions > 0 && s.err == nil; partitions-- {
			s.copy(4)
			s.dropRecords()
			s.tags()
		}
		s.tags()
	}
	s.tags()
	s.drop(s.left)
	return s.kept, s.err
}

// copy keeps the next n bytes and returns them.
func (s *skimmer) copy(n int) []byte {
	switch {
	case s.err != nil:
	case n > s.left:
		s.err = errShort
	case len(s.kept)+n > skimmedMax:
		s.err = errors.New("too many partitions")
	default:
		at := len(s.kept)
		s.kept, s.left = append(s.kept, make([]byte, n)...), s.left-n
		_, s.err = io.ReadFull(s.from, s.kept[at:])
		return s.kept[at:]
	}
	return nil
}

func (s *skimmer) drop(n int) {
	if s.err == nil && n > s.left {
		s.err = errShort
	}
	if s.err == nil {
		s.left -= n
		_, s.err = s.from.Discard(n)
	}
}

// number keeps a number of two or four bytes.
func (s *skimmer) number(width int) int {
	switch b := s.copy(width); len(b) {
	case 2:
		return int(int16(binary.BigEndian.Uint16(b)))
	case 4:
		return int(int32(binary.BigEndian.Uint32(b)))
	}
	return 0
}

func (s *skimmer) uvarint() (v int) {
	for shift := 0; shift < 35; shift += 7 {
		b := s.copy(1)
		if b == nil {
			break
		}
		if v |= int(b[0]&0x7f) << shift; b[0] < 0x80 {
			break
		}
	}
	return v
}

// length keeps a length that has width bytes unless it is compact. It returns 0 for null.
func (s *skimmer) length(width int) int {
	if s.compact {
		return max(s.uvarint()-1, 0)
	}
	return max(s.number(width), 0)
}

func (s *skimmer) tags() {
	if !s.compact {
		return
	}
	for n := s.uvarint(); n > 0 && s.err == nil; n-- {
		s.uvarint()
		s.copy(s.uvarint())
	}
}

func (s *skimmer) dropRecords() {
	at := len(s.kept)
	s.drop(s.length(4))
	if s.compact {
		s.kept = append(s.kept[:at], 1)
	} else {
		s.kept = append(s.kept[:at], 0, 0, 0, 0)
	}
}
