package journal

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"

	"klamm/internal/protocol/cluster"
)

// A file of the journal has rounds, each at a multiple of alignment. All numbers are big-endian.
//
//	round   checksum u32 | key u64 | generation u32 | number u32 | size u32 | entries
//	entry   topic id [16] | base i64 | position u32 | end i64 | size u32 | length of dir u8 | dir | bytes
//
// The checksum is the CRC-32C of the rest of the round, and the first size is that of its entries. The numbers of the
// rounds continue from one file to the next, and wrap around. An entry without bytes retires the earlier ones of its
// directory.
const (
	roundHeaderSize = 24
	entryHeaderSize = 41
	// alignment is the size of a sector, so a round never changes one that holds an earlier round.
	alignment = 512
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// keyOf returns the number that marks the rounds of a start. Clients do not know it, so the bytes of a record cannot
// pass for a round.
func keyOf(start string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(start)) // it never fails
	return h.Sum64()
}

func aligned(n int) int { return (n + alignment - 1) / alignment * alignment }

type roundHeader struct {
	checksum                 uint32
	key                      uint64
	generation, number, size uint32
}

// sealRound fills in the header of a round that has its entries. It computes the size and the checksum.
func sealRound(round []byte, h roundHeader) {
	be := binary.BigEndian
	be.PutUint64(round[4:], h.key)
	be.PutUint32(round[12:], h.generation)
	be.PutUint32(round[16:], h.number)
	be.PutUint32(round[20:], uint32(len(round)-roundHeaderSize))
	be.PutUint32(round, checksumOf(round))
}

func checksumOf(round []byte) uint32 { return crc32.Checksum(round[4:], castagnoli) }

func parseRoundHeader(b []byte) roundHeader {
	be := binary.BigEndian
	return roundHeader{checksum: be.Uint32(b), key: be.Uint64(b[4:]), generation: be.Uint32(b[12:]),
		number: be.Uint32(b[16:]), size: be.Uint32(b[20:])}
}

// Entry says where some bytes belong.
type Entry struct {
	TopicID  cluster.TopicID
	Dir      string // of the partition; at most 255 bytes
	Base     int64  // names the segment
	Position int64  // of the first byte in that segment
	Size     int
	End      int64 // the offset after the last record
}

// appendTo appends all of an entry but its bytes.
func (e *Entry) appendTo(b []byte) []byte {
	be := binary.BigEndian
	b = append(b, e.TopicID[:]...)
	b = be.AppendUint64(b, uint64(e.Base))
	b = be.AppendUint32(b, uint32(e.Position))
	b = be.AppendUint64(b, uint64(e.End))
	b = be.AppendUint32(b, uint32(e.Size))
	return append(append(b, byte(len(e.Dir))), e.Dir...)
}

// parseEntry returns the entry at the start of b, and the index of its bytes. ok is false if b is too short.
func parseEntry(b []byte) (e Entry, at int, ok bool) {
	if len(b) < entryHeaderSize {
		return e, 0, false
	}
	be := binary.BigEndian
	e = Entry{TopicID: cluster.TopicID(b), Base: int64(be.Uint64(b[16:])), Position: int64(be.Uint32(b[24:])),
		End: int64(be.Uint64(b[28:])), Size: int(be.Uint32(b[36:]))}
	at = entryHeaderSize + int(b[40])
	if e.Size > len(b)-at {
		return e, 0, false
	}
	e.Dir = string(b[entryHeaderSize:at])
	return e, at, true
}
