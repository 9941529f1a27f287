package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/security/authorizer"
)

// behindOnACLs is a broker that gets no notifications of the changes that the authorizer of another one makes.
type behindOnACLs struct {
	*testBroker
	other *authorizer.Authorizer
}

func withLateACLs(t *testing.T, test func(b behindOnACLs)) {
	inBubble(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}, func(b *testBroker) {
		synctest.Wait()
		other := b.h.d.Authorizer
		b.h.d.Authorizer = authorizer.New(authorizer.Options{
			Store: b.store, Log: b.h.d.Log, SuperUsers: []string{"User:ANONYMOUS"},
		})
		test(behindOnACLs{b, other})
	})
}

func (b behindOnACLs) createElsewhere(kind acl.PatternType, op acl.Operation) {
	b.t.Helper()
	rule := acl.Binding{Pattern: acl.Pattern{Type: acl.Topic, Name: "ledger", Kind: kind},
		Entry: acl.Entry{Principal: "User:billing", Host: acl.Wildcard, Operation: op, Permission: acl.Allow}}
	if err := b.other.Create(b.ctx, []acl.Binding{rule})[0]; err != nil {
		b.t.Fatal(err)
	}
}

func (b behindOnACLs) expectListed(want int) {
	b.t.Helper()
	resp := b.do(3, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}).(*kmsg.DescribeACLsResponse)
	got := 0
	for _, r := range resp.Resources {
		got += len(r.ACLs)
	}
	if got != want || resp.ErrorCode != 0 {
		b.t.Errorf("%d ACLs are listed with the error %d, want %d", got, resp.ErrorCode, want)
	}
}

func (b behindOnACLs) deleteACLs(name *string, kind acl.PatternType) (int, cluster.ErrorCode) {
	result := b.do(3, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternType(kind),
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}).(*kmsg.DeleteACLsResponse).Results[0]
	return len(result.MatchingACLs), cluster.ErrorCode(result.ErrorCode)
}

func TestACLsAreListedAndDeletedRightAfterAChangeOnAnotherBroker(t *testing.T) {
	for _, kind := range []acl.PatternType{acl.Literal, acl.Prefixed} {
		for _, name := range []*string{nil, kmsg.StringPtr("ledger")} {
			withLateACLs(t, func(b behindOnACLs) {
				expectDeleted := func(want int) {
					b.t.Helper()
					if got, code := b.deleteACLs(name, kind); got != want || code != 0 {
						b.t.Errorf("%d %s ACLs were deleted with the error %d, want %d", got, kind, code, want)
					}
				}
				b.createElsewhere(kind, acl.Read)
				expectDeleted(1)

				b.createElsewhere(kind, acl.Read)
				b.expectListed(1)
				b.createElsewhere(kind, acl.Write)
				expectDeleted(2)

				b.createElsewhere(kind, acl.Read)
				b.expectListed(1)
				all := acl.Filter{Type: acl.Topic, Kind: kind, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
				b.other.Delete(b.ctx, []acl.Filter{all}, nil)
				expectDeleted(0)
			})
		}
	}
}

func TestWithoutTheStoreTheKnownACLsAreListedAndADeletionFails(t *testing.T) {
	withLateACLs(t, func(b behindOnACLs) {
		b.grant(acl.Read, acl.Topic, "orders")
		b.createElsewhere(acl.Literal, acl.Read)
		b.store.Disconnect()
		b.expectListed(1)
		if n, code := b.deleteACLs(kmsg.StringPtr("ledger"), acl.Literal); code == 0 {
			b.t.Errorf("the deletion succeeds with %d ACLs", n)
		}
	})
}
