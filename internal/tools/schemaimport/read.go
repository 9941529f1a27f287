package schemaimport

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const (
	// UnlistedSubject gets the schemas that the source only has by their ids, as deleted versions with those numbers.
	UnlistedSubject = "_imported-ids"
	// missesMax is the number of unknown ids in a row after which the rest of a gap counts as unused.
	missesMax = 100

	defaultContext = ":.:"
)

// sourceContent is what an import has read.
type sourceContent struct {
	subjects  []string // of the default context, sorted
	versions  map[klammapi.SubjectVersion]*klammapi.ImportedVersion
	settings  []klammapi.ImportedSetting
	mode      string // of the whole registry
	highestID int32
	refused   []Remark
}

// refuse notes something that is not copied. version is 0 if it is not about one.
func (s *schemaSource) refuse(subject string, version int32, format string, args ...any) {
	s.locked(func() { s.refused = append(s.refused, remarkOn(subject, version, fmt.Sprintf(format, args...))) })
}

// unlessDenied notes that the login may not read something, so that the import goes on to name the rest. It returns
// other errors.
func (s *schemaSource) unlessDenied(subject string, version int32, what string, err error) error {
	if !hasStatus(err, http.StatusUnauthorized, http.StatusForbidden) {
		return err
	}
	s.refuse(subject, version, "The login for the source may not read %s.", what)
	return nil
}

// read reads the whole registry.
func (s *schemaSource) read(ctx context.Context) error {
	s.versions = map[klammapi.SubjectVersion]*klammapi.ImportedVersion{}
	for _, step := range []func(context.Context) error{s.readSubjects, s.readVersions, s.readUnlisted, s.readTwins,
		s.readSettings, s.readFeatures} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// readSubjects lists the subjects, and refuses all contexts but the default one.
func (s *schemaSource) readSubjects(ctx context.Context) error {
	subjects, err := getList[string](ctx, s, "/subjects?deleted=true")
	if err != nil {
		return err
	}
	contexts, err := getFeature[string](ctx, s, "", "its contexts", "/contexts?")
	for _, subject := range subjects {
		if subject = strings.TrimPrefix(subject, defaultContext); strings.HasPrefix(subject, ":.") {
			name, _, _ := strings.Cut(subject[1:], ":")
			contexts = append(contexts, name)
		} else {
			s.subjects = append(s.subjects, subject)
		}
	}
	slices.Sort(s.subjects)
	s.subjects = slices.Compact(s.subjects)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(contexts))) {
		if name != "." && name != ".__GLOBAL" { // that only has settings, which readSettings gets
			s.refuse("", 0, "It has the context %s, and klamm only has the default one.", name)
		}
	}
	return err
}

func (s *schemaSource) readVersions(ctx context.Context) error {
	var listed []*klammapi.ImportedVersion
	err := readEach(ctx, s, "Listing the versions of subjects", s.subjects, func(ctx context.Context, subject string) error {
		some, err := s.listVersions(ctx, subject)
		s.locked(func() { listed = append(listed, some...) })
		return s.unlessDenied(subject, 0, "its versions", err)
	})
	if err != nil {
		return err
	}
	return readEach(ctx, s, "Reading versions", listed, func(ctx context.Context, v *klammapi.ImportedVersion) error {
		at, deleted := v.SubjectVersion, v.Deleted
		err := s.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", subjectInPath(at.Subject), at.Version), v)
		switch {
		case hasStatus(err, http.StatusNotFound):
			s.refuse(at.Subject, at.Version, "The source lists it, but does not return it. Repeat the command.")
		case err != nil:
			return s.unlessDenied(at.Subject, at.Version, "it", err)
		case strings.TrimPrefix(v.Subject, defaultContext) != at.Subject:
			s.refuse(at.Subject, at.Version, "The source returns subject %s for it, as for an alias.", v.Subject)
		default:
			v.SubjectVersion, v.Deleted = at, deleted
			s.keep(v)
		}
		return nil
	})
}

// listVersions returns the versions of a subject without their schemas. Most registries do not say in a version whether
// it is deleted, so it compares two lists. In this order, one that is added in between does not count as deleted.
func (s *schemaSource) listVersions(ctx context.Context, subject string) (versions []*klammapi.ImportedVersion, _ error) {
	var lists [2][]int32
	for i, deleted := range []bool{true, false} {
		var err error
		lists[i], err = getList[int32](ctx, s, fmt.Sprintf("/subjects/%s/versions?deleted=%t", subjectInPath(subject), deleted))
		if err != nil && !hasStatus(err, http.StatusNotFound) { // Karapace also lists subjects that only have a level
			return nil, err
		}
		if err != nil && ops.RegistryCode(err) != subjectNotFound { // a proxy may not pass an escaped slash
			s.refuse(subject, 0, "The source lists it, but has no path for its versions.")
			return nil, nil
		}
	}
	slices.Sort(lists[1])
	for _, number := range lists[0] {
		_, isLive := slices.BinarySearch(lists[1], number)
		versions = append(versions, &klammapi.ImportedVersion{Subject: subject, Version: number, Deleted: !isLive})
	}
	return versions, nil
}

// subjectNotFound is the error code for a subject without versions.
const subjectNotFound = 40401

// keep adds a version to the content.
func (s *schemaSource) keep(v *klammapi.ImportedVersion) {
	withDefaults(v)
	s.locked(func() { s.versions[v.SubjectVersion], s.highestID = v, max(s.highestID, v.ID) })
}

// withDefaults removes the differences in how registries write the same version.
func withDefaults(v *klammapi.ImportedVersion) *klammapi.ImportedVersion {
	v.Type = cmp.Or(v.Type, "AVRO")
	for i, ref := range v.References {
		v.References[i].Subject = strings.TrimPrefix(ref.Subject, defaultContext)
	}
	return v
}

// readUnlisted finds the highest id, and the ids that still decode records although no subject lists them. Confluent's
// registry cannot list deleted versions before 5.5, and Karapace keeps the ids of permanently deleted ones.
func (s *schemaSource) readUnlisted(ctx context.Context) error {
	ids := []int32{0}
	for _, v := range s.versions {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	var stated struct {
		MaxID int32 `json:"maxId"`
	}
	if s.highestID > 0 {
		err := s.get(ctx, fmt.Sprintf("/schemas/ids/%d?fetchMaxId=true", s.highestID), &stated)
		if err != nil && !hasStatus(err, http.StatusNotFound) {
			return err
		}
	}
	s.highestID = max(s.highestID, stated.MaxID)
	type gap struct{ after, last int32 }
	var gaps []gap
	for i, id := range ids {
		last := cmp.Or(stated.MaxID, math.MaxInt32-1)
		if i+1 < len(ids) {
			last = ids[i+1] - 1
		}
		if id < last {
			gaps = append(gaps, gap{id, last})
		}
	}
	return readEach(ctx, s, "Searching the gaps between ids", gaps, func(ctx context.Context, g gap) error {
		for id, misses := g.after, 0; id < g.last && misses < missesMax; misses++ {
			id++
			v := new(klammapi.ImportedVersion)
			switch err := s.get(ctx, fmt.Sprint("/schemas/ids/", id), v); {
			case err == nil:
				v.Subject, v.Version, v.ID, v.Deleted, misses = UnlistedSubject, id, id, true, -1
				s.keep(v)
			case !hasStatus(err, http.StatusNotFound):
				if err := s.unlessDenied("", 0, fmt.Sprint("the id ", id), err); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// readTwins finds the ids that name two schemas, which Confluent's registry could give out until 2019. It keeps the
// schema that consumers get.
func (s *schemaSource) readTwins(ctx context.Context) error {
	byID := map[int32][]*klammapi.ImportedVersion{}
	for _, v := range s.versions {
		byID[v.ID] = append(byID[v.ID], v)
	}
	for id, all := range byID {
		if !slices.ContainsFunc(all, func(v *klammapi.ImportedVersion) bool { return !isSameSchema(v, all[0]) }) {
			continue
		}
		served := new(klammapi.ImportedVersion)
		if err := s.get(ctx, fmt.Sprint("/schemas/ids/", id), served); err != nil {
			return err
		}
		for _, v := range all {
			if !isSameSchema(v, withDefaults(served)) {
				s.refuse(v.Subject, v.Version, "In the source, its id %d also names another schema, which consumers get.", id)
				delete(s.versions, v.SubjectVersion)
			}
		}
	}
	return nil
}

func isSameSchema(a, b *klammapi.ImportedVersion) bool {
	return a.Type == b.Type && a.Schema == b.Schema && slices.Equal(a.References, b.References)
}
