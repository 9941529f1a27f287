package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Restored describes an undo of deletions.
type Restored struct {
	Effects []string `json:"effects"`
	Notes   []string `json:"notes"`
}

// restoration is an undo that is being planned.
type restoration struct {
	*request
	Restored
	versions map[int32]*version // to write, by number
	// moved has the new numbers of versions whose own belong to others by now, by their former number.
	moved    map[int32]int32
	settings []Record
}

// Restore undoes deletions in a subject. deletions are their joined Deletion.Saved. The caller has checked the ACLs.
// The Outcome has a Restored as its response. A repetition changes nothing.
func (s *State) Restore(subject string, deletions []byte) Outcome {
	u := &restoration{request: &request{State: s, subject: subject}, versions: map[int32]*version{}, moved: map[int32]int32{}}
	var permanent, soft []saved
	for line := range bytes.Lines(deletions) {
		var one saved
		switch {
		case json.Unmarshal(line, &one) != nil: // the deletion was not made, because it could not be saved
		case one.Record != nil:
			permanent = append(permanent, one)
		default:
			soft = append(soft, one)
		}
	}
	if err := u.plan(permanent, soft); err != nil {
		return outcomeOf(nil, err)
	}
	records := u.settings
	for _, number := range slices.Sorted(maps.Keys(u.versions)) {
		v := u.versions[number]
		records = append(records, v.record())
		effect := fmt.Sprintf("%v, with the id %d", v.place, v.id)
		if v.deleted {
			effect += ", as a deleted version that still decodes records"
		}
		u.Effects = append(u.Effects, effect)
	}
	if len(records) == 0 {
		return outcomeOf(u.Restored, nil)
	}
	return outcomeOf(&Change{Subject: subject, Complete: writes(records, u.Restored)}, u.checkWritable())
}

func (u *restoration) plan(permanent, soft []saved) error {
	slices.SortStableFunc(permanent, func(a, b saved) int { return int(a.Version - b.Version) })
	if err := u.putBack(permanent); err != nil {
		return err
	}
	for _, one := range soft {
		v := u.planned(one.Version)
		switch {
		case u.moved[one.Version] != 0:
		case v == nil || v.id != one.ID:
			return Errorf(NotPermitted, "Version %d of subject %s has since been deleted permanently. "+
				"Undo that first, if klamm undo list has it.", one.Version, u.subject)
		case v.deleted:
			u.versions[v.Version] = v.withDeleted(false)
		}
	}
	live := u.versionsOf(u.subject, false)
	if len(u.moved) == 0 && len(live) > 0 && len(u.versions) > 0 {
		last := live[len(live)-1].Version
		if last > slices.Max(slices.Collect(maps.Keys(u.versions))) {
			u.Notes = append(u.Notes, fmt.Sprintf("Version %d stays the latest. Its compatibility with the restored versions "+
				"may not have been checked.", last))
		}
	}
	return nil
}

// planned returns a version of the subject as it is after the undo, or nil.
func (u *restoration) planned(number int32) *version {
	if v := u.versions[number]; v != nil {
		return v
	}
	return u.at(place{u.subject, number})
}

// putBack undoes permanent deletions, whose versions were deleted softly before. If the subject has used one of their
// numbers again, it is another subject by now. Then they get new numbers and stay deleted, so that their ids return
// and the present versions keep their meaning.
func (u *restoration) putBack(permanent []saved) error {
	isTaken := slices.ContainsFunc(permanent, func(one saved) bool {
		v := u.at(place{u.subject, one.Version})
		return v != nil && v.id != one.ID
	})
	if isTaken {
		u.Notes = append(u.Notes, "The subject has new versions with the same numbers, which stay as they are.")
	}
	next := u.nextNumber(u.subject)
	for _, one := range permanent {
		if one.Version == 0 {
			u.putBackSetting(*one.Record, isTaken)
			continue
		}
		v, err := decodeVersion(place{u.subject, one.Version}, one.Record.Value)
		if err != nil {
			return Errorf(NotPermitted, "The saved copy of %v is damaged: %v.", place{u.subject, one.Version}, err)
		}
		isBack := func(other *version) bool { return other.id == v.id && (isTaken || other.Version == v.Version) }
		if at := slices.IndexFunc(u.versionsOf(u.subject, true), isBack); at >= 0 || u.moved[one.Version] != 0 {
			if isTaken && at >= 0 {
				u.moved[one.Version] = u.versionsOf(u.subject, true)[at].Version
			}
			continue
		}
		if err := u.checkMeaning(v, one.References); err != nil {
			return err
		}
		if isTaken {
			v.Version, u.moved[one.Version] = next, next
			next++
		}
		u.versions[v.Version] = v
	}
	return nil
}

func (u *restoration) putBackSetting(r Record, isTaken bool) {
	var key recordKey
	if json.Unmarshal(r.Key, &key) == nil && !isTaken && u.own(key.Type) == nil {
		u.settings = append(u.settings, r)
	}
}

// checkMeaning checks that the id of a version would name the schema that it has named.
func (u *restoration) checkMeaning(v *version, guids []string) error {
	if named := u.contentOf(v.id); named != nil && !named.equal(v.content) {
		return Errorf(NotPermitted, "An import has given the id %d of %v to another schema.", v.id, v.place)
	}
	for i, ref := range v.references {
		target := u.at(ref.place)
		if ref.Subject == u.subject {
			target = u.planned(ref.Version)
		}
		if i < len(guids) && guids[i] != "" && (target == nil || target.hash.String() != guids[i]) {
			return Errorf(NotPermitted, "%v cannot be restored without its reference %v, which has since been deleted "+
				"permanently. Undo that first, if klamm undo list has it.", capitalized(v.place), ref.place)
		}
	}
	return nil
}

func capitalized(p place) string { return "V" + p.String()[1:] }
