package tools_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
)

func TestTheAuditLogSaysWhatWasDoneToAUser(t *testing.T) {
	c := testbroker.NewCluster(t, 1)
	client := c.Ops()
	c.Check(client.SetPassword(t.Context(), "nora", "first", false))
	awaitAudit(c, "create user nora")
	c.Check(client.SetPassword(t.Context(), "nora", "second", true)) // also adds SCRAM-SHA-256
	awaitAudit(c, "change the password of user nora")
	_, err := c.Admin().AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "nora", Mechanism: kadm.ScramSha256}}, nil)
	c.Check(err)
	awaitAudit(c, "delete the SCRAM-SHA-256 password of user nora")
	_, err = c.Admin().AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "nora", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "third"}})
	c.Check(err)
	awaitAudit(c, "set the SCRAM-SHA-256 password of user nora")
	c.Check(client.DeleteUser(t.Context(), "nora"))
	awaitAudit(c, "delete user nora")
}

func TestTheAuditLogNamesTheBrokersOfAReassignment(t *testing.T) {
	c := testbroker.NewCluster(t, 1, 2)
	c.Create("orders", []int32{1})
	c.Create("clicks", []int32{1}, []int32{2}, []int32{1}, []int32{2}, []int32{1})
	c.Move("orders", 2, 1)
	awaitAudit(c, "reassign partition 0 from broker 1 to 2,1 in topic orders")
	var req kadm.AlterPartitionAssignmentsReq
	for partition := range int32(5) {
		req.Assign("clicks", partition, []int32{2, 1})
	}
	_, err := c.Admin().AlterPartitionAssignments(t.Context(), req)
	c.Check(err)
	awaitAudit(c, "reassign 5 partitions (0 from broker 1 to 2,1; 1 from broker 2 to 2,1; "+
		"2 from broker 1 to 2,1; and 2 more) in topic clicks")

	c.Create("stuck", []int32{1})
	c.Stop(2)
	req = nil
	req.Assign("stuck", 0, []int32{1, 2})
	_, err = c.Admin().AlterPartitionAssignments(t.Context(), req)
	c.Check(err)
	c.First().AwaitOutput(t, "partition list stuck", "stuck 0 1 1,2 ")
	c.First().Command(t, "", "reassign cancel stuck --yes", 0)
	awaitAudit(c, "cancel the reassignment of partition 0 on brokers 1,2 in topic stuck")
}

func TestOneOfAKindIsNoPlural(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1)
	c.Create("orders", []int32{1})
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 2, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), offsets)
	c.Check(err)
	c.First().AwaitOutput(t, "audit", `delete records of topic orders in 1 partition\b`)
	_, stderr := c.First().Command(t, "", "topic alter orders --partitions 1", 2)
	if !strings.Contains(stderr, "has 1 partition;") {
		t.Errorf("the refusal is %q", stderr)
	}
}

func awaitAudit(c *testbroker.Cluster, what string) {
	c.Helper()
	c.First().AwaitOutput(c, "audit", regexp.QuoteMeta(what))
}
