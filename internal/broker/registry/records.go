package registry

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"klamm/internal/schema"
)

// The records of _schemas are those of Confluent's registry. docs/internals/formats.md describes them.

// Record is a record of _schemas. A nil Value is a tombstone.
type Record struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// keyType is the kind of a record.
type keyType string

const (
	schemaKey        keyType = "SCHEMA"
	configKey        keyType = "CONFIG"
	modeKey          keyType = "MODE"
	deleteSubjectKey keyType = "DELETE_SUBJECT"
	clearSubjectKey  keyType = "CLEAR_SUBJECT"
	associationKey   keyType = "ASSOC"
	contextKey       keyType = "CONTEXT"
	noopKey          keyType = "NOOP"
)

// recordKey has the fields of all keys, in the order in which other registries write them.
type recordKey struct {
	Type    keyType `json:"keytype"`
	Subject *string `json:"subject"` // nil for a global setting
	Version int32   `json:"version,omitempty"`
	Magic   int     `json:"magic"`
}

func (p place) key() []byte { return marshal(recordKey{schemaKey, &p.Subject, p.Version, 1}) }

// newEncoder returns an encoder that leaves <, > and & as they are, like other registries.
func newEncoder(to *bytes.Buffer) *json.Encoder {
	out := json.NewEncoder(to)
	out.SetEscapeHTML(false)
	return out
}

// marshal encodes a value that cannot fail.
func marshal(v any) []byte {
	var text bytes.Buffer
	_ = newEncoder(&text).Encode(v)
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}

// spellings are the keys in the log that name one version or setting, the last used one at the end. Compaction compares
// bytes, so a record would outlive the tombstone of another spelling. It is nil if there is only klamm's own.
type spellings [][]byte

// with returns the spellings after another record. known reports whether the log has had an earlier one.
func (s spellings) with(key, own []byte, known bool) spellings {
	if s == nil && bytes.Equal(key, own) {
		return nil
	}
	if s == nil && known {
		s = spellings{own}
	}
	others := slices.DeleteFunc(slices.Clone(s), func(other []byte) bool { return bytes.Equal(other, key) })
	return append(others, bytes.Clone(key))
}

// last returns the key for the next record.
func (s spellings) last(own []byte) []byte {
	if s == nil {
		return own
	}
	return s[len(s)-1]
}

// tombstones returns the records that remove all spellings.
func (s spellings) tombstones(own []byte) (records []Record) {
	if s == nil {
		s = spellings{own}
	}
	for _, key := range s {
		records = append(records, Record{Key: key})
	}
	return records
}

// schemaValue has the fields of a version's record that klamm interprets.
type schemaValue struct {
	Subject    string      `json:"subject"`
	Version    int32       `json:"version"`
	ID         int32       `json:"id"`
	Type       schema.Type `json:"schemaType,omitempty"` // absent for Avro
	References []reference `json:"references,omitempty"`
	Schema     string      `json:"schema"`
	Deleted    bool        `json:"deleted"`
}

// namedType returns a type as records and responses have it.
func namedType(t schema.Type) schema.Type {
	if t == schema.Avro {
		return ""
	}
	return t
}

// record returns the record that stores the version.
func (v *version) record() Record {
	value := marshal(schemaValue{v.Subject, v.Version, v.id, namedType(v.schemaType), v.references, v.text, v.deleted})
	if len(v.extra) > 0 {
		value[len(value)-1] = ','
		value = append(value, marshal(v.extra)[1:]...)
	}
	return Record{v.spellings.last(v.key()), value}
}

// decodeVersion decodes the value of a record. Its key decides the place.
func decodeVersion(at place, value []byte) (*version, error) {
	var all fields
	if err := json.Unmarshal(value, &all); err != nil {
		return nil, err
	}
	var known schemaValue
	for name, into := range map[string]any{"id": &known.ID, "schemaType": &known.Type, "references": &known.References,
		"schema": &known.Schema, "deleted": &known.Deleted} {
		if raw, ok := all[name]; ok {
			if err := json.Unmarshal(raw, into); err != nil {
				return nil, err
			}
			delete(all, name)
		}
	}
	if known.ID <= 0 {
		return nil, errors.New("the version has no id")
	}
	delete(all, "subject")
	delete(all, "version")
	v := &version{place: at, id: known.ID, deleted: known.Deleted,
		content: newContent(cmp.Or(known.Type, schema.Avro), known.Schema, known.References)}
	if len(all) > 0 {
		v.setExtra(maps.Clone(all)) // without the room of the other fields
	}
	return v, nil
}

// guid returns the GUID that records may have in their header.
func (v *version) guid() guid { return *cmp.Or(v.otherGUID, &v.hash) }

// setExtra sets the further fields of a version's record, on which its GUID depends.
func (v *version) setExtra(extra fields) {
	v.extra, v.otherGUID = extra, nil
	var (
		sum      []byte // in base64
		spelled  string
		metadata *struct {
			Tags       map[string][]string
			Properties map[string]string
			Sensitive  []string
		}
	)
	switch {
	case json.Unmarshal(extra["md5"], &sum) == nil && len(sum) == len(guid{}):
		v.otherGUID = new(guid(sum))
	case json.Unmarshal(extra["guid"], &spelled) == nil && spelled != "":
		if g, ok := parseGUID(spelled); ok {
			v.otherGUID = &g
		}
	case json.Unmarshal(extra["metadata"], &metadata) == nil && metadata != nil:
		more := []string{"\x01"}
		for _, path := range slices.Sorted(maps.Keys(metadata.Tags)) {
			more = append(append(more, path), slices.Sorted(slices.Values(metadata.Tags[path]))...)
		}
		for _, name := range slices.Sorted(maps.Keys(metadata.Properties)) {
			more = append(more, name, metadata.Properties[name])
		}
		more = append(more, slices.Sorted(slices.Values(metadata.Sensitive))...)
		v.otherGUID = new(hashOf(v.text, v.references, []byte(strings.Join(more, ""))...))
	}
}

func parseGUID(text string) (g guid, ok bool) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	return g, err == nil && len(raw) == len(g) && copy(g[:], raw) > 0
}

// settingKey names the level or the mode of a subject.
type settingKey struct {
	kind    keyType // configKey or modeKey
	subject string  // "" for the global one
}

func (k settingKey) key() []byte {
	key := recordKey{Type: k.kind}
	if k.subject != "" {
		key.Subject = &k.subject
	}
	return marshal(key)
}

// setting is the value of a settingKey. It is immutable.
type setting struct {
	fields    fields
	spellings spellings
}

// text returns a field that is a string, or "". The setting may be nil.
func (s *setting) text(name string) string {
	if s == nil {
		return ""
	}
	return textOf(s.fields[name])
}

func textOf(value json.RawMessage) (text string) {
	_ = json.Unmarshal(value, &text) // another type counts as absent
	return text
}

// isEmpty reports whether a JSON value says nothing, as clients and registries write the features that are not in use.
func isEmpty(raw json.RawMessage) bool {
	var object fields
	if json.Unmarshal(raw, &object) == nil {
		for _, value := range object {
			if !isEmpty(value) {
				return false
			}
		}
		return true
	}
	return slices.Contains([]string{"", `""`, "[]", "false"}, string(bytes.Join(bytes.Fields(raw), nil)))
}

// firstUsed returns the first of some fields that is not empty, or "".
func firstUsed(object fields, names ...string) string {
	for _, name := range names {
		if raw, ok := object[name]; ok && !isEmpty(raw) {
			return name
		}
	}
	return ""
}
