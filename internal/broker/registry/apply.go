package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/cowmap"
	"klamm/internal/schema"
)

// Next returns the successor of a State, to which records can be applied until others can read it.
func (s *State) Next() *State {
	return &State{subjects: s.subjects.Next(), uses: s.uses.Next(), ids: s.ids.Next(), referrers: s.referrers.Next(),
		settings: s.settings.Next(), associations: s.associations.Next(), skipped: s.skipped.Next(), stats: s.stats}
}

// Apply applies the next record of the log, and keeps no part of it. It neither parses a schema nor checks a rule,
// because compaction may have removed the records that made this one valid.
func (s *State) Apply(r Record) {
	if len(r.Value) == 0 { // Karapace's tombstone
		r.Value = nil
	}
	err := s.apply(r)
	if err == nil && s.skipped.Len() == 0 {
		return
	}
	key := fmt.Sprintf("%.300s", r.Key)
	if _, known := s.skipped.Get(key); known {
		s.skipped.Delete(key)
		s.stats.Bytes -= entryBytes
	}
	if err != nil && r.Value != nil {
		s.skipped.Set(key, fmt.Sprintf("%.200v", err))
		s.stats.Bytes += entryBytes
	}
}

func (s *State) apply(r Record) error {
	var key recordKey
	if json.Unmarshal(r.Key, &key) != nil {
		return errors.New("its key is not a schema registry key")
	}
	var subject string
	if key.Subject != nil {
		subject = *key.Subject
	}
	switch key.Type {
	case schemaKey:
		return s.applyVersion(place{subject, key.Version}, r)
	case configKey, modeKey:
		return s.applySetting(settingKey{key.Type, subject}, r)
	case associationKey:
		return s.applyAssociation(r)
	case deleteSubjectKey:
		if r.Value != nil {
			return s.applyDeletion(subject, r.Value)
		}
	case clearSubjectKey:
		if r.Value != nil {
			s.applyClearing(subject)
		}
	case contextKey, noopKey: // a context only matters by its subjects
	default:
		return fmt.Errorf("klamm does not know the key type %q", key.Type)
	}
	return nil
}

func (s *State) applyVersion(at place, r Record) error {
	if r.Value == nil {
		s.remove(at)
		return nil
	}
	v, err := decodeVersion(at, r.Value)
	if err != nil {
		return err
	}
	old := s.at(at)
	if old != nil {
		v.spellings = old.spellings
	}
	v.spellings = v.spellings.with(r.Key, at.key(), old != nil)
	s.put(v)
	return nil
}

// applyDeletion applies the record with which other registries delete the versions of a subject up to a number.
func (s *State) applyDeletion(subject string, value []byte) error {
	var last place
	if err := json.Unmarshal(value, &last); err != nil {
		return err
	}
	all := slices.Clone(s.versionsOf(subject, true))
	for i, v := range all {
		if v.Version <= last.Version {
			all[i] = v.withDeleted(true)
		}
	}
	if len(all) > 0 {
		s.subjects.Set(subject, all)
	}
	return nil
}

func (v *version) withDeleted(deleted bool) *version {
	next := *v
	next.deleted = deleted
	return &next
}

// applyClearing applies the record with which other registries forget softly deleted versions before an import.
func (s *State) applyClearing(subject string) {
	subjects := []string{subject}
	if subject == "" {
		subjects = s.subjects.Keys()
	}
	for _, name := range subjects {
		for _, v := range s.versionsOf(name, true) {
			if v.deleted {
				s.remove(v.place)
			}
		}
	}
}

func (s *State) applySetting(key settingKey, r Record) error {
	next := &setting{}
	if r.Value != nil {
		if err := json.Unmarshal(r.Value, &next.fields); err != nil {
			return err
		}
	}
	old, known := s.settings.Get(key)
	if known {
		s.countSetting(key, old, -1)
		next.spellings = old.spellings
	}
	if r.Value == nil {
		s.settings.Delete(key)
		return nil
	}
	next.spellings = next.spellings.with(r.Key, key.key(), known)
	s.settings.Set(key, next)
	s.countSetting(key, next, 1)
	return nil
}

// put adds or replaces a version.
func (s *State) put(v *version) {
	if known := s.contentOf(v.id); known != nil && known.equal(v.content) {
		v.content = known // one text serves all subjects
	}
	old := s.at(v.place)
	isIndexed := old != nil && old.id == v.id && old.content == v.content && old.guid() == v.guid()
	if old != nil && !isIndexed {
		s.remove(v.place)
	}
	all := s.versionsOf(v.Subject, true)
	switch at, _ := search(all, v.Version); {
	case isIndexed:
		s.countVersion(old, -1)
		all = slices.Replace(slices.Clone(all), at, at+1, v)
	case at == len(all):
		all = append(all, v)
	default:
		all = slices.Insert(slices.Clone(all), at, v)
	}
	s.subjects.Set(v.Subject, all)
	s.countVersion(v, 1)
	if !isIndexed {
		s.index(v)
	}
}

func (s *State) index(v *version) {
	s.stats.HighestID = max(s.stats.HighestID, v.id)
	link(&s.uses, v.id, v.place)
	for _, g := range []guid{v.hash, v.guid()} {
		if ids, _ := s.ids.Get(g); !slices.Contains(ids, v.id) {
			link(&s.ids, g, v.id)
		}
	}
	for _, r := range v.references {
		link(&s.referrers, r.place, v.place)
	}
}

// remove removes a version, if it exists.
func (s *State) remove(at place) {
	v := s.at(at)
	if v == nil {
		return
	}
	unlink(&s.subjects, at.Subject, v)
	unlink(&s.uses, v.id, at)
	for _, r := range v.references {
		unlink(&s.referrers, r.place, at)
	}
	uses, _ := s.uses.Get(v.id)
	for _, g := range []guid{v.hash, v.guid()} {
		hasIt := func(p place) bool { other := s.at(p); return other.hash == g || other.guid() == g }
		if !slices.ContainsFunc(uses, hasIt) {
			unlink(&s.ids, g, v.id)
		}
	}
	s.countVersion(v, -1)
}

func link[K, V comparable](m *cowmap.Map[K, []V], key K, value V) {
	values, _ := m.Get(key)
	m.Set(key, append(values, value))
}

func unlink[K, V comparable](m *cowmap.Map[K, []V], key K, value V) {
	values, _ := m.Get(key)
	values = slices.DeleteFunc(slices.Clone(values), func(other V) bool { return other == value })
	if len(values) == 0 {
		m.Delete(key)
	} else {
		m.Set(key, values)
	}
}

// entryBytes is the memory of a version or a setting with its places in the maps, apart from its texts.
const entryBytes = 600

func sizeOf(object fields) (bytes int) {
	for name, raw := range object {
		bytes += entryBytes/4 + len(name) + len(raw)
	}
	return bytes
}

func (s *State) countVersion(v *version, sign int) {
	size := entryBytes + len(v.Subject) + len(v.text) + sizeOf(v.extra)
	if v.schemaType == schema.Protobuf { // for its descriptor
		size += len(v.text)
	}
	for _, r := range v.references {
		size += entryBytes/4 + len(r.Name) + len(r.Subject)
	}
	s.stats.Versions += sign
	s.stats.Bytes += int64(sign * size)
	if v.unsupported() != "" {
		s.stats.unsupported += sign
	}
}

func (s *State) countSetting(key settingKey, value *setting, sign int) {
	s.stats.Bytes += int64(sign * (entryBytes + len(key.subject) + sizeOf(value.fields)))
	if key.unsupported(value) != "" {
		s.stats.unsupported += sign
	}
}

// hasContext reports whether a subject belongs to a context, which has ids of its own.
func hasContext(subject string) bool { return strings.HasPrefix(subject, ":.") }

// unsupported returns the feature of other registries that a version needs, or "". Clients enforce rules, among them
// the encryption of fields, so a schema must not be served without them.
func (v *version) unsupported() string {
	switch {
	case hasContext(v.Subject):
		return "a context"
	case firstUsed(v.extra, "ruleSet") != "":
		return "a rule set"
	}
	return ""
}

func (k settingKey) unsupported(value *setting) string {
	if name := firstUsed(value.fields, "alias", "defaultRuleSet", "overrideRuleSet"); name != "" {
		return "the setting " + name
	}
	return ""
}

// Unsupported returns an error if the records need a feature that klamm lacks. The State must not be served then.
func (s *State) Unsupported() error {
	if s.stats.unsupported == 0 {
		return nil
	}
	var found []string
	for _, all := range s.subjects.All() {
		for _, v := range all {
			if feature := v.unsupported(); feature != "" {
				found = append(found, fmt.Sprintf("%v has %s", v.place, feature))
			}
		}
	}
	for key, value := range s.settings.All() {
		if feature := key.unsupported(value); feature != "" {
			found = append(found, fmt.Sprintf("%s has %s", scopeOf(key.subject), feature))
		}
	}
	return fmt.Errorf("%s, which klamm does not support (%d such records in all). Keep the registry that wrote them, or "+
		"delete them permanently there", slices.Min(found), len(found))
}
