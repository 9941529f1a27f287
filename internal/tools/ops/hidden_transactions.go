package ops

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// seesAllTransactions returns an error unless the client may DESCRIBE every transactional id. Brokers leave out the
// others when they list transactions, so an open one would seem to hang.
//
// It asks the brokers for the coordinator of one id for each rule about transactional ids, and of one that has no rule
// of its own. If the client may DESCRIBE these, it may DESCRIBE all: any other id has the same rules as one of them.
func (c *Client) seesAllTransactions(ctx context.Context) error {
	rules := kmsg.NewPtrDescribeACLsRequest()
	rules.ResourceType, rules.ResourcePatternType = kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourcePatternTypeAny
	rules.Operation, rules.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := rules.RequestWith(ctx, c.Conn.Kafka)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return hiddenTransactions("you may not read the ACLs", err)
	case err != nil:
		return c.Conn.Failed("read the ACLs", err)
	}
	unused := "~" + rand.Text()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = 1, []string{unused}
	for _, r := range resp.Resources {
		switch {
		case r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
			find.CoordinatorKeys = append(find.CoordinatorKeys, r.ResourceName+unused)
		case r.ResourceName != "*":
			find.CoordinatorKeys = append(find.CoordinatorKeys, r.ResourceName)
		}
	}
	found, err := find.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return c.Conn.Failed("look up the coordinators of transactions", err)
	}
	for _, f := range found.Coordinators {
		if err := kerr.ErrorForCode(f.ErrorCode); errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
			return hiddenTransactions("you may not describe every transactional id", err)
		}
	}
	return nil
}

// hiddenTransactions returns the error for a client to which brokers do not show all transactions.
func hiddenTransactions(reason string, cause error) error {
	return &Error{Kind: Denied, Text: "cannot tell which transactions hang, because open ones may be hidden from you: " + reason, Cause: cause,
		Next: "Run this as a user who may describe the cluster, the topic " + transactionsTopic + " and every transactional id."}
}
