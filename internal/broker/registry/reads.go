package registry

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

// described is a version in a response.
type described struct {
	Subject    string          `json:"subject,omitempty"`
	Version    int32           `json:"version,omitempty"`
	ID         int32           `json:"id,omitempty"`
	GUID       string          `json:"guid"`
	Type       schema.Type     `json:"schemaType,omitempty"`
	References []reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"` // only from other registries
	Schema     string          `json:"schema"`
	Deleted    bool            `json:"deleted,omitempty"`
	MaxID      int32           `json:"maxId,omitempty"`
}

// describe returns a version as the whole response.
func (r *request) describe(v *version) (described, error) {
	d, err := r.inFormat(v)
	if err != nil {
		return d, err
	}
	return d, r.need(d.size())
}

// inFormat returns a version in the format that the request asks for.
func (r *request) inFormat(v *version) (described, error) {
	d := described{Subject: v.Subject, Version: v.Version, ID: v.id, GUID: v.guid().String(), Type: namedType(v.schemaType),
		References: v.references, Metadata: v.extra["metadata"], Deleted: v.deleted}
	var err error
	if d.Schema, err = r.textOf(v.content); err != nil {
		return d, Errorf(invalidSchema, "Cannot convert %v to the format %s: %v.", v.place, r.query.Get("format"), err)
	}
	return d, nil
}

func (r *request) textOf(c *content) (string, error) {
	switch format := r.query.Get("format"); {
	case c.schemaType == schema.Protobuf && format == "serialized":
		d := r.derive(c)
		return d.serialized, d.err
	case c.schemaType == schema.Protobuf:
		return schema.ReadableProtobuf(c.text), nil
	case c.schemaType == schema.Avro && format == "resolved" && len(c.references) > 0:
		parsed, err := r.parse(c, schema.Stored)
		if err != nil {
			return "", err
		}
		return schema.Resolved(parsed)
	}
	return c.text, nil
}

// size returns about the bytes of its JSON.
func (d described) size() int {
	const fixed, perReference = 150, 50
	n := fixed + len(d.Subject) + len(d.Metadata) + len(d.Schema)
	for _, escaped := range []string{`"`, `\`, "\n"} {
		n += strings.Count(d.Schema, escaped)
	}
	for _, ref := range d.References {
		n += perReference + len(ref.Name) + len(ref.Subject)
	}
	return n
}

func listTypes(*request) (any, error) {
	return []schema.Type{schema.JSON, schema.Protobuf, schema.Avro}, nil
}

func (r *request) noSubject() error {
	if len(r.versionsOf(r.subject, true)) > 0 {
		return Errorf(subjectNotFound, "Subject '%s' not found. It was deleted; klamm undo list shows whether it can be restored.",
			r.subject)
	}
	return Errorf(subjectNotFound, "Subject '%s' not found.", r.subject)
}

func numbersOf(versions []*version) []int32 {
	numbers := make([]int32, len(versions))
	for i, v := range versions {
		numbers[i] = v.Version
	}
	return numbers
}

func (r *request) listVersions() (any, error) {
	if err := r.require(acl.Describe); err != nil {
		return nil, err
	}
	if len(r.versionsOf(r.subject, r.flag("deleted") || r.flag("deletedOnly"))) == 0 {
		return nil, r.noSubject()
	}
	return page(r, numbersOf(r.selected(r.subject))), nil
}

// latest is the number that stands for a subject's last version.
const latest = -1

// number returns the number of the version in the path.
func (r *request) number() (int32, error) {
	if r.arg == "latest" {
		return latest, nil
	}
	n, err := strconv.ParseInt(r.arg, 10, 32)
	if err != nil || n <= 0 && n != latest {
		return 0, Errorf(invalidVersion, "The version %.40q is not valid. Use a number from 1, or latest.", r.arg)
	}
	return int32(n), nil
}

// pick returns the version with a number, or nil.
func pick(versions []*version, number int32) *version {
	if at, found := search(versions, number); found {
		return versions[at]
	}
	if number == latest && len(versions) > 0 {
		return versions[len(versions)-1]
	}
	return nil
}

// versionInPath returns the version that the path names, if the client may read it.
func (r *request) versionInPath(withDeleted bool) (*version, error) {
	number, err := r.number()
	if err != nil {
		return nil, err
	}
	versions := r.versionsOf(r.subject, withDeleted)
	v := pick(versions, number)
	if v != nil && r.mayRead(v.place) {
		return v, nil
	}
	if err := r.require(acl.Describe); err != nil {
		return nil, err
	}
	if len(versions) == 0 {
		return nil, r.noSubject()
	}
	return nil, Errorf(versionNotFound, "Version %d not found in subject '%s'.", number, r.subject)
}

func (r *request) describeVersion() (described, error) {
	v, err := r.versionInPath(r.flag("deleted"))
	if err != nil {
		return described{}, err
	}
	// A producer takes the id of the latest version. Decoders only need the others for their texts.
	if number, _ := r.number(); number == latest && !r.ownsID(v) {
		return described{}, Errorf(versionNotFound, "The latest version of subject '%s' has the id %d, which belongs to "+
			"another schema. Register its schema again to get a new id.", r.subject, v.id)
	}
	return r.describe(v)
}

func (r *request) showVersion() (any, error) { return r.describeVersion() }

func (r *request) showVersionText() (any, error) {
	d, err := r.describeVersion()
	return plain(d.Schema), err
}

func (r *request) listReferrers() (any, error) {
	v, err := r.versionInPath(true)
	if err != nil {
		return nil, err
	}
	var ids []int32
	referrers, _ := r.referrers.Get(v.place)
	for _, p := range referrers {
		if referrer := r.at(p); !referrer.deleted && r.mayDecode(p) {
			ids = append(ids, referrer.id)
		}
	}
	slices.Sort(ids)
	return page(r, slices.Compact(ids)), nil
}

// usesOf returns the versions with an id, if the client may read its schema.
func (r *request) usesOf(id int32, name string) ([]place, error) {
	if hasContext(strings.TrimPrefix(r.query.Get("subject"), ":.:")) {
		return nil, unsupported("contexts")
	}
	uses, _ := r.uses.Get(id)
	switch {
	case len(uses) == 0:
		return nil, unknownID{Errorf(schemaNotFound, "Schema %.40s not found.", name)}
	case r.mayDecode(uses...), slices.ContainsFunc(uses, r.isNeeded):
	case r.ACLs.AllowsAnyTopic(acl.Read):
		return nil, Errorf(forbidden, "For schema %s, an ACL denies you %v on the topics of its subjects.", name, acl.Describe)
	default:
		return nil, Errorf(forbidden, "For schema %s, you need an ACL that allows %v on any topic, or %v on the topic of one "+
			"of its subjects.", name, acl.Read, acl.Describe)
	}
	return uses, nil
}

func (r *request) usesInPath() ([]place, error) {
	id, _ := strconv.ParseInt(r.arg, 10, 64) // no schema has the id 0
	if id != int64(int32(id)) {
		id = 0
	}
	return r.usesOf(int32(id), r.arg)
}

// describeUse describes a schema by the first of its versions, without a word about that.
func (r *request) describeUse(uses []place, err error) (described, error) {
	if err != nil {
		return described{}, err
	}
	d, err := r.describe(r.at(uses[0]))
	d.Subject, d.Version, d.ID, d.Deleted = "", 0, 0, false
	if r.flag("fetchMaxId") {
		d.MaxID = r.stats.HighestID
	}
	return d, err
}

func (r *request) showID() (any, error) { return r.describeUse(r.usesInPath()) }

func (r *request) showIDText() (any, error) {
	d, err := r.describeUse(r.usesInPath())
	return plain(d.Schema), err
}

// visibleUses returns the selected versions with the id in the path that the client may read, sorted.
func (r *request) visibleUses() ([]place, error) {
	uses, err := r.usesInPath()
	uses = slices.DeleteFunc(slices.Clone(uses), func(p place) bool {
		return r.at(p).deleted && !r.flag("deleted") || !r.mayRead(p) || !r.ownsID(r.at(p))
	})
	slices.SortFunc(uses, place.compare)
	return uses, err
}

func (r *request) listVersionsOfID() (any, error) {
	uses, err := r.visibleUses()
	return page(r, uses), err
}

func (r *request) listSubjectsOfID() (any, error) {
	uses, err := r.visibleUses()
	var subjects []string
	for _, p := range uses {
		subjects = append(subjects, p.Subject)
	}
	return page(r, slices.Compact(subjects)), err
}

// usesOfGUID returns, for each id with the GUID in the path, its versions. It fails unless the client may read one.
func (r *request) usesOfGUID() (byID [][]place, _ error) {
	g, _ := parseGUID(r.arg)
	ids, _ := r.ids.Get(g)
	_, failed := r.usesOf(0, r.arg)
	exact := 0
	for _, id := range slices.Sorted(slices.Values(ids)) {
		uses, err := r.usesOf(id, r.arg)
		if err != nil {
			failed = err
			continue
		}
		// The versions with an id can differ in their metadata, or even in their schemas.
		if at := slices.IndexFunc(uses, func(p place) bool { return r.at(p).guid() == g }); at >= 0 {
			byID = slices.Insert(byID, exact, uses[at:])
			exact++
		} else if r.at(uses[0]).hash == g {
			byID = append(byID, uses)
		}
	}
	if byID == nil {
		return nil, failed
	}
	return byID, nil
}

func (r *request) showGUID() (any, error) {
	byID, err := r.usesOfGUID()
	if err != nil {
		return nil, err
	}
	return r.describeUse(byID[0], nil)
}

func (r *request) listIDsOfGUID() (any, error) {
	type contextID struct {
		Context string `json:"context"`
		ID      int32  `json:"id"`
	}
	byID, err := r.usesOfGUID()
	var ids []contextID
	for _, uses := range byID {
		if v := r.at(uses[0]); r.ownsID(v) {
			ids = append(ids, contextID{".", v.id})
		}
	}
	return page(r, ids), err
}
