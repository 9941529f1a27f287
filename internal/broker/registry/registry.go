// Package registry is the pure core of the schema registry: the records of _schemas, the state that they lead to, and
// Confluent's REST API on that state. Package coordinator does its IO. docs/internals/schema-registry.md has the rules.
//
// A request never changes a State. It returns the records to append, and the next State is the result of reading them.
package registry

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"klamm/internal/base/cowmap"
	"klamm/internal/schema"
)

// State is the content of _schemas up to some offset. It is immutable once others can read it, and the zero value is
// an empty registry.
//
// States form a chain: only the last one may get a successor. So a successor may append to the slices that it shares.
type State struct {
	subjects  cowmap.Map[string, []*version] // sorted by number, and never empty
	uses      cowmap.Map[int32, []place]     // by id
	ids       cowmap.Map[guid, []int32]
	referrers cowmap.Map[place, []place]
	settings  cowmap.Map[settingKey, *setting]
	// associations are by the key of their record, and skipped has the reasons for the records that were not understood.
	associations cowmap.Map[string, association]
	skipped      cowmap.Map[string, string]
	stats        Stats
	sorted       atomic.Pointer[[]string] // the subjects, once a list has needed them
}

// Stats are the figures of a State.
type Stats struct {
	Subjects, Versions int
	Bytes              int64 // an estimate of its memory
	Skipped            int   // records that were not understood
	// HighestID also counts the ids of records that later ones have removed.
	HighestID int32
	// unsupported counts the versions and settings that need a feature which klamm lacks.
	unsupported int
}

// Stats returns the figures.
func (s *State) Stats() Stats {
	stats := s.stats
	stats.Subjects, stats.Skipped = s.subjects.Len(), s.skipped.Len()
	return stats
}

// place names a version of a subject.
type place struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// String returns the place as messages name it.
func (p place) String() string { return fmt.Sprintf("version %d of subject %s", p.Version, p.Subject) }

func (p place) compare(q place) int {
	return cmp.Or(strings.Compare(p.Subject, q.Subject), cmp.Compare(p.Version, q.Version))
}

// reference is a version that a schema imports under a name.
type reference struct {
	Name string `json:"name"`
	place
}

// version is a schema in a subject. It is immutable.
type version struct {
	place
	id      int32
	deleted bool // softly: its id still names the schema
	*content
	extra     fields // that klamm does not write; nil for none
	otherGUID *guid  // nil if its GUID is the hash of its content
	spellings spellings
}

// fields are those of a JSON object.
type fields = map[string]json.RawMessage

// content is what an id names.
type content struct {
	schemaType schema.Type
	text       string
	references []reference
	hash       guid
	// skipsEntries is only set for the schema of a client, as in schema.Input.
	skipsEntries bool
	derived      atomic.Pointer[derived] // nil until a request has needed it
	examined     atomic.Pointer[error]   // nil until Examine has parsed it
}

func newContent(t schema.Type, text string, references []reference) *content {
	return &content{schemaType: t, text: text, references: references, hash: hashOf(text, references)}
}

func (c *content) equal(other *content) bool {
	return c.hash == other.hash && c.schemaType == other.schemaType && c.text == other.text &&
		slices.Equal(c.references, other.references)
}

// guid names a schema in the header of a record, instead of its id.
type guid [md5.Size]byte

// hashOf returns the GUID of a schema, which the API defines by MD5.
func hashOf(text string, references []reference, more ...byte) guid {
	h := md5.New()
	_, _ = io.WriteString(h, text) // a hash never fails
	for _, r := range references {
		h.Write(binary.BigEndian.AppendUint32([]byte(r.Name+r.Subject), uint32(r.Version)))
	}
	h.Write(more)
	return guid(h.Sum(nil))
}

// String returns the form of a UUID.
func (g guid) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// versionsOf returns the versions of a subject, with the softly deleted ones if withDeleted is set. The caller must not
// change the result.
func (s *State) versionsOf(subject string, withDeleted bool) []*version {
	all, _ := s.subjects.Get(subject)
	if withDeleted || !slices.ContainsFunc(all, isDeleted) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), isDeleted)
}

func isDeleted(v *version) bool { return v.deleted }

func search(versions []*version, number int32) (at int, found bool) {
	return slices.BinarySearchFunc(versions, number, func(v *version, n int32) int { return cmp.Compare(v.Version, n) })
}

// at returns a version, which may be deleted softly, or nil.
func (s *State) at(p place) *version {
	all, _ := s.subjects.Get(p.Subject)
	if i, found := search(all, p.Version); found {
		return all[i]
	}
	return nil
}

// nextNumber returns the number of a subject's next version.
func (s *State) nextNumber(subject string) int32 {
	all, _ := s.subjects.Get(subject)
	if len(all) == 0 {
		return 1
	}
	return all[len(all)-1].Version + 1
}

// contentOf returns what an id names, or nil.
func (s *State) contentOf(id int32) *content {
	if uses, _ := s.uses.Get(id); len(uses) > 0 {
		return s.at(uses[0]).content
	}
	return nil
}

// idOf returns the lowest id that names a schema, or 0.
func (s *State) idOf(c *content) (lowest int32) {
	ids, _ := s.ids.Get(c.hash)
	for _, id := range ids {
		if known := s.contentOf(id); known.equal(c) && (lowest == 0 || id < lowest) {
			lowest = id
		}
	}
	return lowest
}
