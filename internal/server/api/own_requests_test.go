package api

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/registry"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

func TestOnlyKlammsClientsSeeItsOwnRequests(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.h.d.Table.ServeOwn()
		for software, want := range map[string]bool{wire.OwnSoftware: true, "librdkafka": false} {
			req := kmsg.NewPtrApiVersionsRequest()
			req.ClientSoftwareName, req.ClientSoftwareVersion = software, "1"
			told := false
			for _, k := range b.do(3, req).(*kmsg.ApiVersionsResponse).ApiKeys {
				told = told || k.ApiKey == wire.OwnAPIKey
			}
			if told != want {
				t.Errorf("client %s sees the request: %v", software, told)
			}
		}
	})
}

func TestOwnRequestsFollowTheClientsPermissions(t *testing.T) {
	settings := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}
	inBubble(t, settings, func(b *testBroker) {
		b.h.d.Own = ownFunc(func(r klammapi.Call) (int, []byte) {
			if r.Sees("secret") || r.Deletes("secret") || r.Alters() {
				t.Error("a client without rights sees a topic")
			}
			return 404, []byte(r.Path)
		})
		b.h.d.Table.ServeOwn()
		b.h.addOwn()
		got := b.do(0, &wire.OwnRequest{Path: "/x"}).(*wire.OwnResponse)
		same(t, wire.OwnResponse{Status: 404, Body: []byte("/x")}, *got)
	})
}

func TestTheAuditRevealsNoMoreThanOtherRequests(t *testing.T) {
	settings := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}
	inBubble(t, settings, func(b *testBroker) {
		changes := []klammapi.Change{{What: "delete topic t", Topic: "t"}, {What: "set a=b", Topic: "t", Shows: klammapi.ShowsSettings},
			{What: "move offsets", Topic: "t", Shows: klammapi.ShowsOffsets, Group: "g"}, {What: "add a rule", Topic: "t", Shows: klammapi.ShowsRules}, {What: "set a password"}}
		var seen []string
		b.h.d.Own = ownFunc(func(r klammapi.Call) (int, []byte) {
			seen = nil
			for i := range changes {
				if r.SeesChange(&changes[i]) {
					seen = append(seen, changes[i].What)
				}
			}
			return 200, nil
		})
		b.h.d.Table.ServeOwn()
		b.h.addOwn()
		for _, step := range []struct {
			op   acl.Operation
			kind acl.ResourceType
			name string
			want []string
		}{
			{acl.Describe, acl.Topic, "t", []string{"delete topic t"}},
			{acl.DescribeConfigs, acl.Topic, "t", []string{"delete topic t", "set a=b"}},
			{acl.Describe, acl.Group, "g", []string{"delete topic t", "set a=b", "move offsets"}},
			{acl.Describe, acl.Cluster, acl.ClusterName, []string{"delete topic t", "set a=b", "move offsets", "add a rule", "set a password"}},
		} {
			b.grant(step.op, step.kind, step.name)
			b.do(0, &wire.OwnRequest{Path: "/audit"})
			same(t, step.want, seen)
		}
	})
}

func TestALargeOwnRequestIsCountedOrRefusedWithTheReason(t *testing.T) {
	same(t, registry.BodyMax, klammapi.RegistryBodyMax)
	same(t, schema.MaxBytes, klammapi.SchemaMax)
	inBubble(t, nil, func(b *testBroker) {
		var used int64
		b.h.d.Own = ownFunc(func(klammapi.Call) (int, []byte) {
			used = b.memory.Used()
			return 200, nil
		})
		b.h.d.Table.ServeOwn()
		b.h.addOwn()
		ask := func(size int, status int16, reason string) {
			t.Helper()
			got := b.do(0, &wire.OwnRequest{Path: "/x", Body: make([]byte, size)}).(*wire.OwnResponse)
			if got.Status != status || !strings.Contains(string(got.Body), reason) {
				t.Errorf("%d bytes: status %d, %s", size, got.Status, got.Body)
			}
			same(t, int64(0), b.usedMemory())
		}
		ask(klammapi.BodyMax, 200, "")
		same(t, true, used >= (1+ownBodyCost)*klammapi.BodyMax)
		ask(klammapi.BodyMax+1, 413, "at most 1 MiB")
		b.setMemory(16 << 20)
		ask(klammapi.BodyMax, 413, "klamm.client.memory.max")
	})
}

// ownFunc answers all of klamm's own requests on the shared workers.
func TestARequestForTheRegistryWaitsForMemory(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.h.d.Own = registryFunc{func(klammapi.Call) (int, []byte) { return 200, nil }}
		b.h.d.Table.ServeOwn()
		b.h.addOwn()
		request := &wire.OwnRequest{Path: "/x", Body: make([]byte, 1000)}
		b.do(0, request)
		giveBack := b.useUpMemory(4000) // enough for the frame
		answered := make(chan kmsg.Response, 1)
		go func() { answered <- b.do(0, request) }()
		synctest.Wait()
		giveBack()
		same(t, int16(200), (<-answered).(*wire.OwnResponse).Status)
	})
}

type registryFunc struct{ ownFunc }

func (registryFunc) Workers(string, bool) klammapi.Workers { return klammapi.RegistryWorkers }

type ownFunc func(klammapi.Call) (int, []byte)

func (ownFunc) Workers(string, bool) klammapi.Workers { return klammapi.SharedWorkers }

func (f ownFunc) Answer(_ context.Context, c klammapi.Call) (int, []byte) { return f(c) }
