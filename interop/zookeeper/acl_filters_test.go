//go:build interop

package zookeeper

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// compareFilters deletes rules with random filters. Both brokers must delete the same ones.
func (p *authorizerPair) compareFilters(rng *rand.Rand, rules string) {
	for range 30 {
		req := kmsg.NewPtrDeleteACLsRequest()
		req.Filters = append(req.Filters, randomFilter(rng))
		var deleted [2][]string
		for i, cl := range p.client("dave", len(releases)-1) {
			resp, err := at[*kmsg.DeleteACLsResponse](p.clusters[i], cl, req)
			if err != nil || resp.Results[0].ErrorCode != 0 {
				p.Fatal(err, resp)
			}
			for _, r := range resp.Results[0].MatchingACLs {
				deleted[i] = append(deleted[i], fmt.Sprintln(r.PermissionType, r.Principal, r.Host, r.Operation, r.ResourceType, r.ResourcePatternType, r.ResourceName))
			}
			slices.Sort(deleted[i])
		}
		if d := cmp.Diff(deleted[0], deleted[1]); d != "" {
			filter, _ := json.Marshal(req.Filters[0])
			p.Fatalf("the filter %s deletes other rules\nKafka - and klamm +\n%s\nrules:\n%s", filter, d, rules)
		}
	}
}

// randomFilter returns a filter whose texts can also be null or empty.
func randomFilter(rng *rand.Rand) kmsg.DeleteACLsRequestFilter {
	text := func(values ...string) *string {
		return pick(rng, []*string{nil, nil, new(""), new(pick(rng, values))})
	}
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: pick(rng, []kmsg.ACLResourceType{kmsg.ACLResourceTypeAny, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup}),
		ResourcePatternType: pick(rng, []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypeMatch,
			kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed}),
		ResourceName: text("a", "ab", "*"), Principal: text("User:alice", "User:*"), Host: text("127.0.0.1", "*"),
		Operation:      pick(rng, []kmsg.ACLOperation{kmsg.ACLOperationAny, kmsg.ACLOperationAny, kmsg.ACLOperationAll, kmsg.ACLOperationRead}),
		PermissionType: pick(rng, []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeAny, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny}),
	}
}
