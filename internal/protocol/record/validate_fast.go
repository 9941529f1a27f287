package record

import "math"

// Almost all batches are valid, and most of the time of their validation would go to building each Record. So
// acceptRecords tries first. It can only accept: for anything invalid or unusual, checkEachRecord decides and explains.
// FuzzFastValidation holds both to the same results.

// newest is the largest timestamp of a batch, and the index of the first record that has it.
type newest struct {
	timestamp int64 // NoTimestamp if no record has a larger one
	index     int32
}

// acceptRecords reports whether the uncompressed records of a batch are sure to pass checkEachRecord.
func acceptRecords(records []byte, h *BatchHeader, o *ProduceOptions) (newest, bool) {
	if h.TimestampType() != CreateTime || h.BaseTimestamp < 0 || h.BaseTimestamp > math.MaxInt64/2 {
		return newest{}, false
	}
	sizeMax := len(records)
	if o.MaxRecordBytes > 0 && h.Codec() != None {
		sizeMax = min(sizeMax, o.MaxRecordBytes)
	}
	s, ok := scanRecords(records, h.NumRecords, sizeMax, o.Compacted, o.Schemas)
	if !ok {
		return newest{}, false
	}
	first, last := h.BaseTimestamp+int64(s.minDelta), h.BaseTimestamp+int64(s.maxDelta)
	if first < 0 || o.TimestampType == CreateTime && (o.timestampOutOfRange(first) || o.timestampOutOfRange(last)) {
		return newest{}, false
	}
	return newest{last, s.indexOfMax}, true
}

// timestampDeltas is the range of the timestamps in a batch, relative to its base timestamp.
type timestampDeltas struct {
	minDelta, maxDelta int32
	indexOfMax         int32
}

// scanRecords reports whether b consists of count well-formed records, at least one, whose offset deltas count up from
// 0. None may be larger than sizeMax. It also returns false for a varint of more than four bytes. refs may be nil.
func scanRecords(b []byte, count int32, sizeMax int, needsKeys bool, refs *SchemaRefs) (s timestampDeltas, ok bool) {
	s.minDelta, s.maxDelta = math.MaxInt32, math.MinInt32
	for index := range count {
		length, start := shortVarint(b, 0)
		end := start + int(length>>1)
		if start < 0 || length&1 != 0 || end > len(b) || end > sizeMax {
			return s, false
		}
		r := b[:end]
		b = b[end:]

		timestamp, at := shortVarint(r, start+1) // after the attributes
		delta := int32(timestamp>>1) ^ -int32(timestamp&1)
		s.minDelta = min(s.minDelta, delta)
		if delta > s.maxDelta {
			s.maxDelta, s.indexOfMax = delta, index
		}
		offsetDelta, at := shortVarint(r, at)
		key, at := shortVarint(r, at)
		if offsetDelta != uint32(index)<<1 || needsKeys && key == nullLength {
			return s, false
		}
		if refs != nil {
			if refs.scan(r, key, at) != end {
				return s, false
			}
			continue
		}
		value, at := shortVarint(r, skipField(key, at))
		headers, at := shortVarint(r, skipField(value, at))
		if headers != 0 {
			at = skipHeaders(r, at, headers)
		}
		if at != end {
			return s, false
		}
	}
	return s, len(b) == 0 && count > 0
}

// The functions below return the position after a field, or -1 if the field is not a usual one. They pass a position of
// -1 on, so scanRecords needs only one check at the end of a record. Numbers keep their zigzag encoding, in which the
// negative ones are odd.

// nullLength is the length of a null field.
const nullLength = 1

// shortVarint reads a varint of at most four bytes. It returns 0 and -1 if there is none.
func shortVarint(b []byte, at int) (zigzag uint32, next int) {
	for shift := uint(0); shift < 28 && uint(at) < uint(len(b)); shift += 7 {
		c := b[at]
		at++
		zigzag |= uint32(c&0x7f) << shift
		if c < 0x80 {
			return zigzag, at
		}
	}
	return 0, -1
}

// skipField skips the bytes of a field, whose length and position are a result of shortVarint.
func skipField(length uint32, at int) int {
	if length&1 != 0 && length != nullLength {
		return -1
	}
	return at + int(length>>1)
}

// skipHeaders skips headers, whose count and position are a result of shortVarint.
func skipHeaders(b []byte, at int, count uint32) int {
	if count&1 != 0 {
		return -1
	}
	for ; count > 0 && at >= 0; count -= 2 {
		var key, value uint32
		key, at = shortVarint(b, at)
		if key == nullLength {
			return -1
		}
		value, at = shortVarint(b, skipField(key, at))
		at = skipField(value, at)
	}
	return at
}
