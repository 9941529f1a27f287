package registry

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"klamm/internal/security/acl"
)

// association ties the keys or the values of a topic to a subject. Confluent's registry makes them, and its serializers
// ask for one before they use the name of the topic. klamm serves those that it finds in the log, and makes none.
type association struct {
	Subject           string `json:"subject"`
	GUID              string `json:"guid,omitempty"`
	ResourceName      string `json:"resourceName"`
	ResourceNamespace string `json:"resourceNamespace,omitempty"` // the id of the Kafka cluster
	ResourceID        string `json:"resourceId,omitempty"`
	ResourceType      string `json:"resourceType"`
	AssociationType   string `json:"associationType"` // key or value
	Lifecycle         string `json:"lifecycle,omitempty"`
	Frozen            bool   `json:"frozen"` // the subject takes no new version
}

func (s *State) applyAssociation(r Record) error {
	var a association
	if r.Value != nil {
		if err := json.Unmarshal(r.Value, &a); err != nil {
			return err
		}
	}
	if _, known := s.associations.Get(string(r.Key)); known {
		s.associations.Delete(string(r.Key))
		s.stats.Bytes -= entryBytes
	}
	if r.Value != nil {
		s.associations.Set(string(r.Key), a)
		s.stats.Bytes += entryBytes
	}
	return nil
}

// listAssociations returns those of a topic. One ends with the versions of its subject.
func (r *request) listAssociations() (any, error) {
	namespace, name, _ := strings.Cut(r.arg, "/")
	namespace, _ = url.PathUnescape(namespace) // a wrong escape matches nothing
	name, _ = url.PathUnescape(name)
	selects := func(parameter, value string) bool {
		return !r.query.Has(parameter) || slices.Contains(r.query[parameter], value)
	}
	var list []association
	for _, a := range r.associations.All() {
		if a.ResourceName == name && (namespace == "-" || namespace == a.ResourceNamespace) &&
			selects("resourceType", a.ResourceType) && selects("associationType", a.AssociationType) &&
			len(r.versionsOf(a.Subject, false)) > 0 && r.describes(name+"-"+a.AssociationType) {
			list = append(list, a)
		}
	}
	if list == nil {
		return nil, Errorf(subjectNotFound, "Topic '%.300s' has no association, so serializers use its name.", name)
	}
	slices.SortFunc(list, func(a, b association) int {
		return cmp.Or(cmp.Compare(a.ResourceNamespace, b.ResourceNamespace), cmp.Compare(a.AssociationType, b.AssociationType))
	})
	return page(r, list), nil
}

// listAssociationsOfSubject lets the import of this registry into another one name them.
func (r *request) listAssociationsOfSubject() (any, error) {
	var list []association
	for _, key := range slices.Sorted(slices.Values(r.associations.Keys())) {
		if a, _ := r.associations.Get(key); a.Subject == r.subject && len(r.versionsOf(a.Subject, false)) > 0 {
			list = append(list, a)
		}
	}
	return page(r, list), r.require(acl.Describe)
}

// isFrozen reports whether an association freezes the request's subject.
func (r *request) isFrozen() bool {
	for _, a := range r.associations.All() {
		if a.Frozen && a.Subject == r.subject {
			return true
		}
	}
	return false
}
