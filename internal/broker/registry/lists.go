package registry

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/klammapi"
)

const (
	// pieceBytes is the size of the pieces of a list of schemas.
	pieceBytes = 64 << 10
	// listedMax limits the bytes of a list of schemas for a client that takes no pieces.
	listedMax = 32 << 20
	// afterParameter has the version and the subject with which the last piece has ended.
	afterParameter = "klammAfter"
)

// selected returns the versions of a subject that deleted and deletedOnly select.
func (r *request) selected(subject string) []*version {
	if r.flag("deletedOnly") {
		return slices.DeleteFunc(slices.Clone(r.versionsOf(subject, true)), func(v *version) bool { return !v.deleted })
	}
	return r.versionsOf(subject, r.flag("deleted"))
}

// sortedSubjects returns the names of all subjects. The caller must not change them.
func (s *State) sortedSubjects() []string {
	if s.sorted.Load() == nil {
		names := s.subjects.Keys()
		slices.Sort(names)
		s.sorted.Store(&names)
	}
	return *s.sorted.Load()
}

// visibleSubjects yields the subjects with subjectPrefix that the client may describe, sorted and from a name on.
func (r *request) visibleSubjects(from string) iter.Seq[string] {
	// Java's client asks for the subjects of all contexts.
	prefix := strings.TrimPrefix(strings.TrimPrefix(r.query.Get("subjectPrefix"), ":*:"), ":.:")
	all := r.sortedSubjects()
	first, _ := slices.BinarySearch(all, max(prefix, from))
	return func(yield func(string) bool) {
		for _, subject := range all[first:] {
			if !strings.HasPrefix(subject, prefix) || r.describes(subject) && !yield(subject) {
				return
			}
		}
	}
}

func (r *request) listSubjects() (any, error) {
	onlyDeleted, withDeleted := r.flag("deletedOnly"), r.flag("deleted")
	subjects := page(r, slices.DeleteFunc(slices.Collect(r.visibleSubjects("")), func(subject string) bool {
		isLive := len(r.versionsOf(subject, false)) > 0
		return isLive == onlyDeleted && (onlyDeleted || !withDeleted)
	}))
	size := 0
	for _, subject := range subjects {
		size += len(subject) + len(`"",`)
	}
	return subjects, r.need(size)
}

// listedVersions yields the versions after a place that the parameters of GET /schemas select.
func (r *request) listedVersions(after place) iter.Seq[*version] {
	offset, limit := r.window()
	return func(yield func(*version) bool) {
		for subject := range r.visibleSubjects(after.Subject) {
			some := r.selected(subject)
			if r.flag("latestOnly") && len(some) > 0 {
				some = some[len(some)-1:]
			}
			for _, v := range some {
				if v.compare(after) <= 0 {
					continue
				}
				if offset--; offset >= 0 {
					continue
				}
				if limit--; limit < 0 || !yield(v) {
					return
				}
			}
		}
	}
}

// listSchemas returns a list, or its next piece. The pieces may come from different states, but they have each version
// at most once, and all that are there from the first to the last.
func (r *request) listSchemas() (any, error) {
	number, subject, continues := strings.Cut(r.query.Get(afterParameter), ",")
	n, _ := strconv.ParseInt(number, 10, 32)
	var (
		list []described
		size int
		resp = klammapi.RegistryResponse{Status: http.StatusOK}
	)
	for v := range r.listedVersions(place{subject, int32(n)}) {
		d, err := r.inFormat(v)
		if err = cmp.Or(err, r.ctx.Err()); err != nil {
			return nil, err
		}
		if r.TakesPieces && size > 0 && size+d.size() > pieceBytes {
			resp.Rest = r.restAfter(list)
			break
		}
		if list, size = append(list, d), size+d.size(); size > listedMax {
			return nil, Errorf(http.StatusUnprocessableEntity, "These schemas have more than %d MiB. Ask for fewer with "+
				"subjectPrefix, or with offset and limit.", listedMax>>20)
		}
	}
	if err := r.need(size); err != nil {
		return nil, err
	}
	body := bytes.NewBuffer(make([]byte, 0, size+len("[]")))
	out := newEncoder(body)
	if !continues {
		body.WriteByte('[')
	}
	for i, d := range list {
		if i > 0 || continues {
			body.WriteByte(',')
		}
		_ = out.Encode(d) // its metadata was decoded from JSON
		body.Truncate(body.Len() - len("\n"))
	}
	if resp.Rest == "" {
		body.WriteByte(']')
	}
	resp.Body = body.Bytes()
	return resp, nil
}

// restAfter returns the URI of the piece that follows some versions.
func (r *request) restAfter(listed []described) string {
	query, last := maps.Clone(r.query), listed[len(listed)-1]
	_, limit := r.window()
	query.Del("offset")
	query.Set("limit", strconv.Itoa(limit-len(listed)))
	query.Set(afterParameter, fmt.Sprint(last.Version, ",", last.Subject))
	return "/schemas?" + query.Encode()
}
