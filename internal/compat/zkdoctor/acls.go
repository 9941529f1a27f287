package zkdoctor

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

// ignoredACLs finds ACLs that only klamm applies, in a cluster with brokers of Kafka. klamm refuses to create them
// there, but they can be older than those brokers, or have come with a migration.
func (v *view) ignoredACLs() []finding.Finding {
	kafka := slices.DeleteFunc(slices.Sorted(maps.Keys(v.brokers)), func(id cluster.BrokerID) bool {
		return v.brokers[id].Klamm != nil
	})
	if len(kafka) == 0 {
		return nil
	}
	var paths []string
	for path, n := range v.nodes {
		of, _ := coord.ParseACLResourcePath(path)
		if of == nil {
			continue
		}
		entries, _ := coord.DecodeACLs(n.Data) // readOthers reports the error
		hasRange := slices.ContainsFunc(entries, func(e coord.ACLEntry) bool { return acl.IsRange(e.Host) })
		if hasRange || coord.IsEscapedACLName(of.Name) {
			paths = append(paths, path)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	slices.Sort(paths)
	return []finding.Finding{{
		Code: "acls-ignored", Severity: finding.Error, Subject: "ACLs",
		What: fmt.Sprintf("Kafka runs on the brokers %v, and ignores ACLs of %s: those for names with a slash or for "+
			"ranges of addresses.", kafka, count(len(paths), "resource")),
		Evidence: v.seeAll(paths...),
		Means:    "On these brokers, such an ACL neither allows nor denies anything.",
		Next:     "Run klamm on these brokers, or replace the ACLs through a broker that runs klamm.",
	}}
}
