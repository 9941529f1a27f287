package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/security/scram"
)

// DescribeUserScramCredentials, key 50, version 0 (KIP-554). It returns the mechanisms and iterations of users, but
// never salts or keys. A request without names asks for all users with a credential. It needs DESCRIBE on the cluster.
// The credentials are read from the store, so every broker returns the result of the last change.
func (h *Handlers) handleDescribeUserSCRAM(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	var e cluster.APIError
	if !h.allowedOnCluster(r, acl.Describe) {
		e = clusterDenied
	} else {
		resp.Results, e = h.describeUserSCRAM(ctx, req)
	}
	resp.ErrorCode, resp.ErrorMessage = int16(e.Code), nullable(e.Message)
	r.Respond(resp, 0)
}

func (h *Handlers) describeUserSCRAM(ctx context.Context, req *kmsg.DescribeUserSCRAMCredentialsRequest) ([]kmsg.DescribeUserSCRAMCredentialsResponseResult, cluster.APIError) {
	times := map[string]int{}
	var names []string
	for _, u := range req.Users {
		if times[u.Name]++; times[u.Name] == 1 {
			names = append(names, u.Name)
		}
	}
	all := len(names) == 0
	if all {
		var e cluster.APIError
		if names, e = h.settings.Users(ctx); e.Failed() {
			return nil, e
		}
	}
	found, e := h.settings.Credentials(ctx, names)
	if e.Failed() {
		return nil, e
	}
	var out []kmsg.DescribeUserSCRAMCredentialsResponseResult
	for i, name := range names {
		result := describedSCRAM(name, found[i])
		if times[name] > 1 {
			e := cluster.Errorf(cluster.DuplicateResource, "Cannot describe SCRAM credentials for the same user twice in a single request: %s", name)
			result = kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
			result.User, result.ErrorCode, result.ErrorMessage = name, int16(e.Code), nullable(e.Message)
		}
		if !all || result.ErrorCode == 0 {
			out = append(out, result)
		}
	}
	return out, cluster.APIError{}
}

func describedSCRAM(user string, credentials map[string]scram.Credential) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	out := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	out.User = user
	for _, m := range scram.Mechanisms() {
		if c, ok := credentials[m.Name]; ok {
			info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
			info.Mechanism, info.Iterations = m.Code, int32(c.Iterations)
			out.CredentialInfos = append(out.CredentialInfos, info)
		}
	}
	if len(out.CredentialInfos) == 0 {
		e := cluster.Errorf(cluster.ResourceNotFound, "Attempt to describe a user credential that does not exist: %s", user)
		out.ErrorCode, out.ErrorMessage = int16(e.Code), nullable(e.Message)
	}
	return out
}

// AlterUserScramCredentials, key 51, version 0 (KIP-554). It sets and deletes credentials; all changes of one user
// apply or none. It needs ALTER on the cluster. As in Kafka, only the controller's broker serves it.
func (h *Handlers) handleAlterUserSCRAM(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterUserSCRAMCredentialsRequest)
	changes, order := scramChangesOf(req)
	refusal := cluster.APIError{}
	switch {
	case !h.d.Controller.IsActive():
		refusal = cluster.APIError{Code: cluster.NotController}
	case !h.allowedOnCluster(r, acl.Alter):
		refusal = clusterDenied
	}
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	for _, user := range order {
		c := changes[user]
		if refusal.Failed() {
			c.err = refusal
		}
		if !c.err.Failed() {
			c.err = h.checkBrokersLogin(ctx, user, c.set)
		}
		if !c.err.Failed() {
			c.err = h.settings.AlterCredentials(ctx, user, c.set)
		}
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User, out.ErrorCode, out.ErrorMessage = user, int16(c.err.Code), nullable(c.err.Message)
		resp.Results = append(resp.Results, out)
	}
	r.Respond(resp, 0)
}

// scramChange is the change of one user.
type scramChange struct {
	set map[string]string // mechanism to the node's text; "" deletes
	err cluster.APIError
}

// scramChangesOf checks a request and returns the changes by user, and the users in the order of the request (Kafka:
// ZkAdminManager.alterUserScramCredentials).
func scramChangesOf(req *kmsg.AlterUserSCRAMCredentialsRequest) (changes map[string]*scramChange, order []string) {
	changes = map[string]*scramChange{}
	add := func(user string, code int8, text func(*scram.Mechanism) (string, cluster.APIError)) {
		c := changes[user]
		if c == nil {
			c = &scramChange{set: map[string]string{}}
			changes[user], order = c, append(order, user)
		}
		m, known := scram.ByCode(code)
		switch {
		case c.err.Failed():
		case user == "":
			c.err = cluster.Errorf(cluster.UnacceptableCredential, "Username must not be empty")
		case user == "." || user == "..":
			c.err = cluster.Errorf(cluster.UnacceptableCredential, "%q is not a valid user name: a node cannot have this name", user)
		case !known:
			c.err = cluster.Errorf(cluster.UnsupportedSASLMechanism, "Unknown SCRAM mechanism")
		default:
			if _, twice := c.set[m.Name]; twice {
				c.err = cluster.Errorf(cluster.DuplicateResource, "A user credential cannot be altered twice in the same request")
				return
			}
			c.set[m.Name], c.err = text(m)
		}
	}
	for _, u := range req.Upsertions {
		add(u.Name, u.Mechanism, func(m *scram.Mechanism) (string, cluster.APIError) {
			switch {
			case int(u.Iterations) < m.MinIterations:
				return "", cluster.Errorf(cluster.UnacceptableCredential, "Too few iterations")
			case u.Iterations > scram.MaxIterations:
				return "", cluster.Errorf(cluster.UnacceptableCredential, "Too many iterations")
			case len(u.Salt) == 0 || len(u.SaltedPassword) == 0:
				return "", cluster.Errorf(cluster.UnacceptableCredential, "Salt and salted password must not be empty")
			}
			return m.FromSalted(u.SaltedPassword, u.Salt, int(u.Iterations)).String(), cluster.APIError{}
		})
	}
	for _, d := range req.Deletions {
		add(d.Name, d.Mechanism, func(*scram.Mechanism) (string, cluster.APIError) { return "", cluster.APIError{} })
	}
	return changes, order
}
