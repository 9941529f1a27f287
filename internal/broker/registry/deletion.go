package registry

import (
	"cmp"
	"fmt"
	"slices"

	"klamm/internal/security/acl"
)

// Deletion is what a deletion takes away.
type Deletion struct {
	Permanent bool
	// Saved is the input of Restore. It has a line of JSON for each version and setting, and begins with a newline. So
	// those of several deletions can be joined, even if one was saved in part.
	Saved []byte
}

// saved is a line of Deletion.Saved.
type saved struct {
	Version int32 `json:"version,omitempty"`
	ID      int32 `json:"id,omitempty"`
	// Record is the record of a version or a setting that was deleted permanently. Without it, the version was deleted
	// softly.
	Record *Record `json:"record,omitempty"`
	// References has the GUIDs of the versions that it referred to. Their numbers can be used again.
	References []string `json:"references,omitempty"`
}

func (d *Deletion) save(s saved) { d.Saved = append(append(d.Saved, '\n'), marshal(s)...) }

func (r *request) deleteSubject() (any, error) {
	what, permanent := "delete subject "+r.subject, r.flag("permanent")
	if err := cmp.Or(r.requireFor(what, acl.Delete), r.checkWritable()); err != nil {
		return nil, err
	}
	all, live := r.versionsOf(r.subject, true), r.versionsOf(r.subject, false)
	switch {
	case len(all) == 0:
		return nil, r.noSubject()
	case permanent && len(live) > 0:
		return nil, Errorf(subjectNotSoftDeleted, "Subject '%s' must be deleted without permanent=true first.", r.subject)
	case permanent:
		return r.deleting(all, what, numbersOf(all))
	case len(live) == 0:
		return nil, Errorf(subjectSoftDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete it permanently.",
			r.subject)
	}
	return r.deleting(live, what, numbersOf(live))
}

func (r *request) deleteVersion() (any, error) {
	number, err := r.number()
	denied := r.requireFor("delete a version of subject "+r.subject, acl.Delete)
	if err := cmp.Or(denied, err, r.checkWritable()); err != nil {
		return nil, err
	}
	permanent := r.flag("permanent")
	v, err := r.versionInPath(permanent || number != latest)
	switch {
	case err != nil:
		return nil, err
	case permanent && !v.deleted:
		return nil, Errorf(versionNotSoftDeleted, "Version %d of subject '%s' must be deleted without permanent=true first.",
			v.Version, r.subject)
	case !permanent && v.deleted:
		return nil, Errorf(versionSoftDeleted, "Version %d of subject '%s' was soft deleted. Set permanent=true to delete it "+
			"permanently.", v.Version, r.subject)
	}
	return r.deleting([]*version{v}, fmt.Sprint("delete ", v.place), v.Version)
}

// deleting returns the change that deletes some versions of the subject. A permanent deletion of its last ones also
// removes its settings.
func (r *request) deleting(versions []*version, what string, response any) (any, error) {
	d := &Deletion{Permanent: r.flag("permanent")}
	var records []Record
	for _, v := range slices.Backward(versions) { // a part of the records must not leave a version without its references
		if err := r.checkUnreferenced(v, versions, d.Permanent); err != nil {
			return nil, err
		}
		// The id stays with the version that comes first in the log, and a deletion would change that.
		if rival := r.rivalOf(v); rival != nil {
			return nil, Errorf(NotPermitted, "Cannot delete %v, because %s has its id %d for another schema. Delete that "+
				"version permanently first.", v.place, r.nameOf(rival.place), v.id)
		}
		if d.Permanent {
			d.save(saved{v.Version, v.id, new(v.record()), r.guidsOfReferences(v)})
			records = append(records, v.spellings.tombstones(v.key())...)
		} else {
			d.save(saved{Version: v.Version, ID: v.id})
			records = append(records, v.withDeleted(true).record())
		}
	}
	if d.Permanent {
		what += " permanently"
	}
	for _, kind := range []keyType{configKey, modeKey} {
		if s := r.own(kind); s != nil && d.Permanent && len(versions) == len(r.versionsOf(r.subject, true)) {
			key := settingKey{kind, r.subject}.key()
			d.save(saved{Record: &Record{key, marshal(s.fields)}})
			records = append(records, s.spellings.tombstones(key)...)
		}
	}
	return &Change{Subject: r.subject, What: what, Deletion: d, Complete: writes(records, response)}, nil
}

// checkUnreferenced refuses the deletion of a version that another one needs, unless that goes with it. For a permanent
// deletion, softly deleted ones count, too: their ids still decode records, and would change their meaning when the
// number of the reference is used again.
func (r *request) checkUnreferenced(v *version, deleted []*version, permanent bool) error {
	referrers, _ := r.referrers.Get(v.place)
	for _, p := range referrers {
		_, goesWithIt := search(deleted, p.Version)
		if p.Subject == v.Subject && goesWithIt || r.at(p).deleted && !permanent {
			continue
		}
		referrer, how := r.nameOf(p), ""
		if permanent {
			how = " permanently"
		}
		return Errorf(referenceExists, "Cannot delete %v, because %s refers to it. Delete that%s first.", v.place, referrer, how)
	}
	return nil
}

// nameOf names a version in a message, if the client may know it.
func (r *request) nameOf(p place) string {
	if r.maySee(p) {
		return p.String()
	}
	return "a schema that you may not read"
}

// guidsOfReferences has "" for a reference that does not exist.
func (r *request) guidsOfReferences(v *version) (guids []string) {
	for _, ref := range v.references {
		if target := r.at(ref.place); target != nil {
			guids = append(guids, target.hash.String())
		} else {
			guids = append(guids, "")
		}
	}
	return guids
}
