package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

// planned returns a version as it is after the import, or nil.
func (u *importation) planned(p place) *version { return cmp.Or(u.newVersions[p], u.at(p)) }

// planVersion adds a version, or makes a known one as deleted as it is in the other registry.
func (u *importation) planVersion(in klammapi.ImportedVersion) (klammapi.SchemaVerdict, error) {
	verdict := klammapi.SchemaVerdict{Effect: klammapi.ImportAdds}
	v, err := importedVersion(in)
	if err != nil {
		return verdict, err
	}
	switch old, hidden := u.planned(v.place), u.about(v.Subject).require(acl.Describe); {
	case hidden != nil:
		err = cmp.Or(u.mayChange(v.Subject, acl.Write), hidden) // WRITE includes DESCRIBE, so it is the one to ask for
	case old == nil:
		err = cmp.Or(u.mayChange(v.Subject, acl.Write), u.checkIdentity(v), u.checkReferences(in))
	case old.id != v.id || !old.equal(v.content) || old.guid() != v.guid():
		verdict.Effect = klammapi.ImportCollides
		err = Errorf(NotPermitted, "In this registry, %v has a different schema, id or GUID. Delete it permanently first.",
			v.place)
	case old.deleted == v.deleted:
		return klammapi.SchemaVerdict{Effect: klammapi.ImportKnown}, nil
	case v.deleted:
		verdict = klammapi.SchemaVerdict{Effect: klammapi.ImportReplaces, Change: fmt.Sprint("delete ", v.place, " softly")}
		v, err = old.withDeleted(true), cmp.Or(u.mayChange(v.Subject, acl.Delete), u.checkReferrers(in))
	default:
		verdict = klammapi.SchemaVerdict{Effect: klammapi.ImportReplaces, Change: fmt.Sprint("bring back ", v.place)}
		v, err = old.withDeleted(false), u.mayChange(v.Subject, acl.Delete) // as for an undo
	}
	if err == nil {
		u.newVersions[v.place], u.newContents[v.id], u.records = v, v.content, append(u.records, v.record())
	}
	return verdict, err
}

// importedVersion returns the version that the other registry's record would give, if klamm can serve that.
func importedVersion(in klammapi.ImportedVersion) (*version, error) {
	if err := checkImportedSubject(in.Subject); err != nil {
		return nil, err
	}
	stated, isGUID := parseGUID(in.GUID)
	switch {
	case in.Version <= 0 || in.Version == math.MaxInt32 || in.ID <= 0 || in.ID == math.MaxInt32:
		return nil, Errorf(invalidVersion, "Its number and its id must be from 1 to %d.", math.MaxInt32-1)
	case in.GUID != "" && !isGUID:
		return nil, Errorf(invalidSchema, "Its GUID %.50q is not a UUID.", in.GUID)
	case in.Schema == "":
		return nil, Errorf(invalidSchema, "Its schema is empty.")
	case len(in.Schema) > schema.MaxBytes:
		return nil, Errorf(SchemaTooLarge, "Its schema has %d bytes, and the limit is %d.", len(in.Schema), schema.MaxBytes)
	case len(in.References) > schema.MaxReferences:
		return nil, Errorf(invalidSchema, "It has %d references, and the limit is %d.", len(in.References),
			schema.MaxReferences)
	}
	var value struct {
		schemaValue
		Metadata json.RawMessage `json:"metadata,omitempty"`
		RuleSet  json.RawMessage `json:"ruleSet,omitempty"`
		MD5      []byte          `json:"md5,omitempty"`
	}
	value.schemaValue = schemaValue{ID: in.ID, Type: schema.Type(in.Type), Schema: in.Schema, Deleted: in.Deleted}
	for _, ref := range in.References {
		value.References = append(value.References, reference{ref.Name, place(ref.SubjectVersion)})
	}
	if string(in.Metadata) != "null" {
		value.Metadata = in.Metadata
	}
	if !isEmpty(in.RuleSet) {
		value.RuleSet = in.RuleSet
	}
	v, err := decodeVersion(place(in.SubjectVersion), marshal(value))
	if err == nil && isGUID && v.guid() != stated {
		value.MD5 = stated[:]
		v, err = decodeVersion(v.place, marshal(value))
	}
	if err == nil && v.unsupported() != "" {
		return nil, Errorf(NotPermitted, "It has %s, which klamm does not support.", v.unsupported())
	}
	return v, err
}

// checkIdentity checks that neither the id nor the GUID of a new version names another schema.
func (u *importation) checkIdentity(v *version) error {
	if named := cmp.Or(u.newContents[v.id], u.contentOf(v.id)); named != nil && !named.equal(v.content) {
		return Errorf(NotPermitted, "In this registry, its id %d already belongs to another schema.", v.id)
	}
	// The type is no part of a GUID, so only the hashes must be equal.
	ids, _ := u.ids.Get(v.guid())
	if slices.ContainsFunc(ids, func(id int32) bool { return u.contentOf(id).hash != v.hash }) {
		return Errorf(NotPermitted, "In this registry, its GUID %v already belongs to another schema.", v.guid())
	}
	return nil
}

// checkReferences checks that the references of a new version mean what they mean in the other registry.
func (u *importation) checkReferences(in klammapi.ImportedVersion) error {
	for _, ref := range in.References {
		switch target := u.planned(place(ref.SubjectVersion)); {
		case target == nil && u.dryRun: // an earlier part may bring it, which the client knows
		case target == nil || !u.mayRead(target.place):
			return Errorf(invalidSchema, "It refers to %v, which does not exist, or which the ACLs do not allow you to read.",
				ref.SubjectVersion)
		case target.id != ref.ID:
			return Errorf(NotPermitted, "It refers to %v, which has a different schema in this registry.", target.place)
		}
	}
	return nil
}

// checkReferrers refuses the deletion of a version that one of this registry's own still needs.
func (u *importation) checkReferrers(in klammapi.ImportedVersion) error {
	imported := map[place]bool{}
	for _, p := range in.Referrers {
		imported[place(p)] = true
	}
	referrers, _ := u.referrers.Get(place(in.SubjectVersion))
	for _, p := range referrers {
		if !imported[p] && !u.planned(p).deleted {
			return Errorf(referenceExists, "It is deleted in the source, but a schema that only this registry has refers to it.")
		}
	}
	return nil
}
