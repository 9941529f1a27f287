package api

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/security/authorizer"
)

// aclRefusal returns the error of a whole request about access rules, if it has one.
func (h *Handlers) aclRefusal(r *wire.Request, op acl.Operation) cluster.APIError {
	switch {
	case !h.allowedOnCluster(r, op):
		return clusterDenied
	case h.d.Authorizer == nil:
		// Kafka: AclApis. The rest of the text is that of DescribeAcls.
		text := "No Authorizer is configured."
		if op == acl.Describe {
			text = "No Authorizer is configured on the broker"
		}
		return cluster.APIError{Code: cluster.SecurityDisabled, Message: text}
	}
	return cluster.APIError{}
}

// describedRuleBytes is the memory for one rule while the answer is built, without its texts.
const describedRuleBytes = 200

// aclCatchUpTimeout limits how long DescribeAcls waits for the store. It then lists the ACLs that this broker applies.
const aclCatchUpTimeout = time.Second

// DescribeAcls, key 29, versions 0-3. It needs DESCRIBE on the cluster. Without an authorizer the answer is
// SECURITY_DISABLED. A filter with an unknown element is INVALID_REQUEST.
//
//	v0  literal patterns only
//	v1  pattern types (KIP-290)
//	v2  flexible
//	v3  resource type USER
func (h *Handlers) handleDescribeACLs(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeACLsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	f := acl.Filter{Type: acl.ResourceType(req.ResourceType), Name: req.ResourceName, Kind: acl.PatternType(req.ResourcePatternType),
		Principal: req.Principal, Host: req.Host, Operation: acl.Operation(req.Operation), Permission: acl.Permission(req.PermissionType)}
	if req.Version == 0 {
		f.Kind = acl.Literal
	}
	e := h.aclRefusal(r, acl.Describe)
	if fault := f.Fault(); !e.Failed() && fault != "" {
		e = cluster.APIError{Code: cluster.InvalidRequest, Message: fault}
	}
	if resp.ErrorCode, resp.ErrorMessage = int16(e.Code), nullable(e.Message); e.Failed() {
		r.Respond(resp, 0)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, aclCatchUpTimeout)
	defer cancel()
	if err := h.d.Authorizer.CatchUp(ctx, f); err != nil {
		h.d.Log.Debug("cannot read changes of ACLs in the metadata store, listing the known ACLs", "err", err)
	}
	if rules, text := h.d.Authorizer.Measure(f); !r.Work().Await(rules*describedRuleBytes + text) {
		return
	}
	for _, b := range h.d.Authorizer.Find(f) {
		last := len(resp.Resources) - 1
		if last < 0 || patternOf(&resp.Resources[last]) != b.Pattern {
			out := kmsg.NewDescribeACLsResponseResource()
			out.ResourceType, out.ResourceName = kmsg.ACLResourceType(b.Type), b.Name
			out.ResourcePatternType = kmsg.ACLResourcePatternType(b.Kind)
			resp.Resources = append(resp.Resources, out)
			last++
		}
		out := kmsg.NewDescribeACLsResponseResourceACL()
		out.Principal, out.Host = b.Principal, b.Host
		out.Operation, out.PermissionType = kmsg.ACLOperation(b.Operation), kmsg.ACLPermissionType(b.Permission)
		resp.Resources[last].ACLs = append(resp.Resources[last].ACLs, out)
	}
	r.Respond(resp, 0)
}

func patternOf(res *kmsg.DescribeACLsResponseResource) acl.Pattern {
	return acl.Pattern{Type: acl.ResourceType(res.ResourceType), Name: res.ResourceName, Kind: acl.PatternType(res.ResourcePatternType)}
}

// CreateAcls, key 30, versions 0-3. It needs ALTER on the cluster. Each rule has its own result. An existing rule is a
// success, an illegal one is INVALID_REQUEST. Rules may name resources that do not exist, and stay when the resource is
// deleted.
func (h *Handlers) handleCreateACLs(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.CreateACLsRequest)
	verdicts := make([]cluster.APIError, len(req.Creations))
	refusal := h.aclRefusal(r, acl.Alter)
	var rules []acl.Binding
	var of []int
	for i, c := range req.Creations {
		b := acl.Binding{
			Pattern: acl.Pattern{Type: acl.ResourceType(c.ResourceType), Name: c.ResourceName, Kind: acl.PatternType(c.ResourcePatternType)},
			Entry: acl.Entry{Principal: c.Principal, Host: c.Host, Operation: acl.Operation(c.Operation),
				Permission: acl.Permission(c.PermissionType)},
		}
		if req.Version == 0 {
			b.Kind = acl.Literal
		}
		switch fault := b.Fault(); {
		case refusal.Failed():
			verdicts[i] = refusal
		case fault != "":
			verdicts[i] = cluster.APIError{Code: cluster.InvalidRequest, Message: fault}
		case h.d.LikeKafka39 && acl.IsRange(b.Host):
			// Kafka's brokers compare the host as text, so there a rule for a range would match no client.
			verdicts[i] = cluster.Errorf(cluster.InvalidRequest, "host %q is a range of addresses: Kafka's brokers on the same ZooKeeper would ignore the ACL", b.Host)
		case b.Operation == acl.TwoPhaseCommit && (h.d.LikeKafka39 || !h.d.LikeKafka4()):
			verdicts[i] = cluster.Errorf(cluster.InvalidRequest, "Kafka 3 cannot read an ACL with "+
				"TWO_PHASE_COMMIT. It needs a cluster on etcd")
		default:
			rules, of = append(rules, b), append(of, i)
		}
	}
	if len(rules) > 0 {
		for i, err := range h.d.Authorizer.Create(ctx, rules) {
			verdicts[of[i]] = h.aclStoreError(err)
		}
	}
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	for _, e := range verdicts {
		out := kmsg.NewCreateACLsResponseResult()
		out.ErrorCode, out.ErrorMessage = int16(e.Code), nullable(e.Message)
		resp.Results = append(resp.Results, out)
	}
	r.Respond(resp, 0)
}

func (h *Handlers) aclStoreError(err error) cluster.APIError {
	if errors.Is(err, authorizer.ErrLockout) {
		return cluster.Errorf(cluster.PolicyViolation, "%v", err)
	}
	if errors.Is(err, authorizer.ErrName) {
		return cluster.Errorf(cluster.InvalidRequest, "%v", err)
	}
	if err != nil {
		h.d.Log.Error("cannot change ACLs in the metadata store", "err", err)
	}
	return coord.APIError(err)
}

// DeleteAcls, key 31, versions 0-3. It needs ALTER on the cluster. The answer has, for each filter, the rules that it
// matched and whether they were deleted.
func (h *Handlers) handleDeleteACLs(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DeleteACLsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	refusal := h.aclRefusal(r, acl.Alter)
	var filters []acl.Filter
	var of []int
	for i, x := range req.Filters {
		f := acl.Filter{Type: acl.ResourceType(x.ResourceType), Name: x.ResourceName, Kind: acl.PatternType(x.ResourcePatternType),
			Principal: x.Principal, Host: x.Host, Operation: acl.Operation(x.Operation), Permission: acl.Permission(x.PermissionType)}
		if req.Version == 0 {
			f.Kind = acl.Literal
		}
		e := refusal
		if fault := f.Fault(); !e.Failed() && fault != "" {
			e = cluster.APIError{Code: cluster.InvalidRequest, Message: fault}
		}
		resp.Results[i] = kmsg.NewDeleteACLsResponseResult()
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(e.Code), nullable(e.Message)
		if !e.Failed() {
			filters, of = append(filters, f), append(of, i)
		}
	}
	if len(filters) == 0 {
		r.Respond(resp, 0)
		return
	}
	if e := h.aclStoreError(h.d.Authorizer.CatchUp(ctx, filters...)); e.Failed() {
		for _, i := range of {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(e.Code), nullable(e.Message)
		}
		r.Respond(resp, 0)
		return
	}
	for i, deleted := range h.d.Authorizer.Delete(ctx, filters, h.d.Undo.BeforeACLs) {
		for _, d := range deleted {
			out := kmsg.NewDeleteACLsResponseResultMatchingACL()
			e := h.aclStoreError(d.Err)
			out.ErrorCode, out.ErrorMessage = int16(e.Code), nullable(e.Message)
			out.ResourceType, out.ResourceName, out.ResourcePatternType = kmsg.ACLResourceType(d.Type), d.Name, kmsg.ACLResourcePatternType(d.Kind)
			out.Principal, out.Host, out.Operation = d.Principal, d.Host, kmsg.ACLOperation(d.Operation)
			out.PermissionType = kmsg.ACLPermissionType(d.Permission)
			resp.Results[of[i]].MatchingACLs = append(resp.Results[of[i]].MatchingACLs, out)
		}
	}
	r.Respond(resp, 0)
}
