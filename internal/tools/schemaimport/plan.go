package schemaimport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
)

// A broker judges each part of an import by its own state. This file has what needs the whole source.

// ordered returns the versions that can be sent, each after its references. It refuses the others.
func (s *schemaSource) ordered() (all []klammapi.ImportedVersion) {
	sorted := slices.SortedFunc(maps.Values(s.versions), func(a, b *klammapi.ImportedVersion) int {
		return a.Compare(b.SubjectVersion)
	})
	for _, v := range sorted {
		for i, ref := range v.References {
			if target := s.versions[ref.SubjectVersion]; target != nil {
				if v.References[i].ID = target.ID; target.Deleted {
					target.Referrers = append(target.Referrers, v.SubjectVersion)
				}
			}
		}
	}
	isSent := map[*klammapi.ImportedVersion]bool{} // false during the visit, which ends a cycle
	var visit func(*klammapi.ImportedVersion) bool
	visit = func(v *klammapi.ImportedVersion) bool {
		if sent, isVisited := isSent[v]; isVisited || v == nil {
			return sent
		}
		isSent[v] = false
		for _, ref := range v.References {
			if !visit(s.versions[ref.SubjectVersion]) {
				s.refuse(v.Subject, v.Version, "%s", withoutReference(ref))
				return false
			}
		}
		if size := encodedSize(v); size > klammapi.SchemaImportMax {
			s.refuse(v.Subject, v.Version, "It has %d bytes as JSON, and the limit is %d.", size, klammapi.SchemaImportMax)
			return false
		}
		isSent[v], all = true, append(all, *v)
		return true
	}
	for _, v := range sorted {
		visit(v)
	}
	return all
}

func withoutReference(ref klammapi.ImportedReference) string {
	return fmt.Sprintf("It refers to %v, which is missing or cannot be copied.", ref.SubjectVersion)
}

// apply reduces a plan to what its verdicts allow and require. It returns the versions that klamm will have.
func (p *Plan) apply(verdicts klammapi.SchemaVerdicts) (stored []klammapi.ImportedVersion) {
	// A subject with another history is another subject. Its applications must not get the source's latest version.
	collides := map[string]bool{}
	for i, v := range p.versions {
		if verdicts.Versions[i].Effect == klammapi.ImportCollides {
			collides[v.Subject] = true
		}
	}
	// isWritten notes a verdict.
	isWritten := func(subject string, version int32, verdict klammapi.SchemaVerdict, added *int) bool {
		switch {
		case verdict.Refusal != "":
			p.Refused = append(p.Refused, remarkOn(subject, version, verdict.Refusal))
		case verdict.Effect == klammapi.ImportKnown:
		case collides[subject]:
			const reason = "The subject has other versions here, so it stays as it is."
			p.Refused = append(p.Refused, remarkOn(subject, version, reason))
		case verdict.Effect == klammapi.ImportAdds:
			*added++
			return true
		default:
			p.Replaced = append(p.Replaced, verdict.Change)
			return true
		}
		return false
	}
	settings, versions := p.settings, p.versions
	p.settings, p.versions = nil, nil
	for i, s := range settings {
		if isWritten(s.Subject, 0, verdicts.Settings[i], &p.AddedSettings) {
			p.settings = append(p.settings, s)
			if s.Name == klammapi.ModeSetting && s.Value != nil && string(s.Value) != `"READWRITE"` {
				p.Locked = append(p.Locked, s.Subject)
			}
		}
	}
	isMissing := map[klammapi.SubjectVersion]bool{}
	for i, v := range versions {
		verdict := verdicts.Versions[i]
		isNew := verdict.Effect == klammapi.ImportAdds || verdict.Effect == klammapi.ImportCollides
		for _, ref := range v.References {
			if isNew && isMissing[ref.SubjectVersion] {
				verdict.Refusal = cmp.Or(verdict.Refusal, withoutReference(ref))
			}
		}
		written := isWritten(v.Subject, v.Version, verdict, &p.AddedVersions)
		if written {
			p.versions = append(p.versions, v)
		}
		if written && isNew && v.Subject == UnlistedSubject {
			p.Unlisted++
		}
		if isMissing[v.SubjectVersion] = isNew && !written; written || !isNew {
			stored = append(stored, v)
		}
	}
	return stored
}

// unparsed returns the reasons why klamm cannot parse some of the source's versions.
func unparsed(ctx context.Context, s *schemaSource, versions []klammapi.ImportedVersion) (all []Remark, _ error) {
	err := readEach(ctx, s, "Parsing versions", versions, func(_ context.Context, v klammapi.ImportedVersion) error {
		references := s.appendReferences(nil, v.References, map[string]bool{})
		if _, err := schema.Parse(schema.Type(v.Type), v.Schema, references, schema.Stored); err != nil {
			s.locked(func() { all = append(all, remarkOn(v.Subject, v.Version, err.Error()+".")) })
		}
		return nil
	})
	return all, err
}

// appendReferences appends the texts of direct and indirect references, each after its own ones.
func (s *schemaSource) appendReferences(texts []schema.Source, references []klammapi.ImportedReference,
	seen map[string]bool) []schema.Source {
	for _, ref := range references {
		if !seen[ref.Name] && len(seen) <= schema.MaxReferences { // Parse refuses one more
			seen[ref.Name] = true
			target := s.versions[ref.SubjectVersion]
			texts = s.appendReferences(texts, target.References, seen)
			texts = append(texts, schema.Source{Name: ref.Name, Text: target.Schema})
		}
	}
	return texts
}
