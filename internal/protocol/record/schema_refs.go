package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// This file finds the schemas that records name in Confluent's wire format. That is a zero byte and an id of four bytes
// before the data. Or a header has the same, or the byte 1 and a GUID.

// The headers that can name a schema.
const (
	KeySchemaHeader   = "__key_schema_id"
	ValueSchemaHeader = "__value_schema_id"
)

const (
	schemaIDSize   = 1 + 4
	schemaGUIDSize = 1 + 16
)

// SchemaRef is the schema that a key or a value names.
type SchemaRef struct {
	GUID     [16]byte `json:"guid,omitzero"`
	ID       int32    `json:"id,omitzero"`
	IsKey    bool     `json:"key,omitzero"`
	InHeader bool     `json:"header,omitzero"`
}

// IsMissing reports whether the key or the value names no schema.
func (r SchemaRef) IsMissing() bool { return r.ID == 0 && r.GUID == [16]byte{} }

// schemaRefOf prefers the header, even a malformed one, because deserializers do.
func schemaRefOf(isKey bool, data, header []byte) SchemaRef {
	ref := SchemaRef{IsKey: isKey, InHeader: header != nil}
	if ref.InHeader {
		data = header
	}
	switch {
	case len(data) >= schemaIDSize && data[0] == 0:
		ref.ID = int32(binary.BigEndian.Uint32(data[1:]))
	case len(header) >= schemaGUIDSize && header[0] == 1:
		ref.GUID = [16]byte(header[1:])
	}
	return ref
}

// SchemaRefsMax limits the different schemas of a batch.
const SchemaRefsMax = 256

// SchemaRefs collects the schemas of a batch while ValidateProduce reads it, so that it is only decompressed once. It
// leaves out tombstones, also their keys, and null keys.
type SchemaRefs struct {
	Keys, Values bool // what to look at
	List         []SchemaRef
	TooMany      bool // List has only the first SchemaRefsMax

	ofKeys, ofValues seenSchemas
}

// seenSchemas has some entries of List in forms that are quick to compare. Almost every record repeats one, and a
// search in List would double the time of scanRecords.
type seenSchemas struct {
	ids   [32]uint32    // those before the data, each at its remainder
	guids [32][2]uint64 // likewise, by their first byte
}

// hasID reports whether a field begins with one of the ids. length and at are results of shortVarint.
func (s *seenSchemas) hasID(r []byte, length uint32, at int) bool {
	if length < schemaIDSize<<1 {
		return false
	}
	id := binary.BigEndian.Uint32(r[at+1:])
	return r[at] == 0 && id != 0 && s.ids[id%32] == id
}

// hasGUID reports whether a header has one of the GUIDs.
func (s *seenSchemas) hasGUID(header []byte) bool {
	if len(header) < schemaGUIDSize {
		return false
	}
	seen := &s.guids[header[1]%32]
	return header[0] == 1 && seen[0] != 0 && seen[0] == binary.LittleEndian.Uint64(header[1:]) &&
		seen[1] == binary.LittleEndian.Uint64(header[9:])
}

// scanField adds the schema of a key or a value.
func (s *SchemaRefs) scanField(seen *seenSchemas, r []byte, length uint32, at int, header []byte) {
	if header == nil && seen.hasID(r, length, at) {
		return
	}
	ref := schemaRefOf(seen == &s.ofKeys, fieldAt(r, length, at), header)
	if s.add(ref); ref.InHeader {
		seen.guids[ref.GUID[0]%32] = [2]uint64{binary.LittleEndian.Uint64(ref.GUID[:]), binary.LittleEndian.Uint64(ref.GUID[8:])}
	} else {
		seen.ids[uint32(ref.ID)%32] = uint32(ref.ID)
	}
}

func (s *SchemaRefs) add(ref SchemaRef) {
	switch {
	case s.TooMany || slices.Contains(s.List, ref):
	case len(s.List) == SchemaRefsMax:
		s.TooMany = true
	default:
		s.List = append(s.List, ref)
	}
}

// each calls f with the schemas of a record, whose headers are well-formed.
func (s *SchemaRefs) each(r *Record, f func(SchemaRef)) {
	if r.Value == nil {
		return
	}
	var ofKey, ofValue []byte
	p := parser{b: r.headers}
	for range r.numHeaders {
		switch name, value := p.bytes(), p.bytes(); string(name) {
		case KeySchemaHeader:
			ofKey = value
		case ValueSchemaHeader:
			ofValue = value
		}
	}
	if s.Keys && r.Key != nil {
		f(schemaRefOf(true, r.Key, ofKey))
	}
	if s.Values {
		f(schemaRefOf(false, r.Value, ofValue))
	}
}

// scan reads the rest of a record for scanRecords, from the length of its key on, and adds its schemas. It returns the
// position after the headers, or -1.
func (s *SchemaRefs) scan(r []byte, key uint32, keyAt int) int {
	value, valueAt := shortVarint(r, skipField(key, keyAt))
	headers, at := shortVarint(r, skipField(value, valueAt))
	if headers == 0 && at >= 0 && (!s.Values || s.ofValues.hasID(r, value, valueAt)) &&
		(!s.Keys || s.ofKeys.hasID(r, key, keyAt)) {
		return at
	}
	if headers&1 != 0 {
		return -1
	}
	var ofKey, ofValue []byte
	for ; headers > 0; headers -= 2 {
		name, nameAt := shortVarint(r, at)
		length, start := shortVarint(r, skipField(name, nameAt))
		if at = skipField(length, start); name == nullLength || uint(at) > uint(len(r)) {
			return -1
		}
		switch string(fieldAt(r, name, nameAt)) {
		case KeySchemaHeader:
			ofKey = fieldAt(r, length, start)
		case ValueSchemaHeader:
			ofValue = fieldAt(r, length, start)
		}
	}
	if at < 0 || value == nullLength {
		return at
	}
	if s.Keys && key != nullLength && !s.ofKeys.hasGUID(ofKey) {
		s.scanField(&s.ofKeys, r, key, keyAt, ofKey)
	}
	if s.Values && !s.ofValues.hasGUID(ofValue) {
		s.scanField(&s.ofValues, r, value, valueAt, ofValue)
	}
	return at
}

// fieldAt returns a field that is known to lie within b.
func fieldAt(b []byte, length uint32, at int) []byte {
	if length == nullLength {
		return nil
	}
	return b[at : at+int(length>>1)]
}

// Refusal returns the error for the batch from which s was collected. It names the records whose schemas have a reason.
func (s *SchemaRefs) Refusal(b []byte, reasons map[SchemaRef]string, pace func()) *ValidationError {
	e := &ValidationError{Code: cluster.InvalidRecord}
	errEnough := errors.New("the response has no room for further records")
	batch, _, _ := NextBatch(b) // it is valid
	_ = batch.forEach(0, wholeMax, pace, func(r *Record) error {
		var reason string
		s.each(r, func(ref SchemaRef) {
			if reason == "" {
				reason = reasons[ref]
			}
		})
		if reason != "" {
			e.Records = append(e.Records, RecordError{r.offsetDelta, reason})
		}
		if len(e.Records) == maxRecordErrors {
			return errEnough
		}
		return nil
	})
	if len(e.Records) > 0 { // for the clients that do not show the errors of single records
		e.Message = fmt.Sprintf("Record %d of the batch: %s", e.Records[0].BatchIndex, e.Records[0].Message)
	}
	return e
}
