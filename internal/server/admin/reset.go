package admin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// resetProgress reports on a group that is coordinated here. Like DescribeGroups, it needs DESCRIBE on the group.
func (s *Server) resetProgress(r *request) (any, error) {
	var q klammapi.ResetQuery
	if err := json.Unmarshal(r.Body, &q); err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the field group"}
	}
	if !r.SeesGroup(q.Group) {
		return nil, forbidden("the ACLs do not allow you to describe the group")
	}
	answer := make(chan any, 1)
	s.AskGroup("", group.DescribeReset{Group: q.Group}, func(result any) { answer <- result })
	var status group.ResetStatus
	select {
	case result := <-answer:
		status = result.(group.ResetStatus)
	case <-r.Done():
		return nil, r.Err()
	}
	if status.Err != cluster.None {
		text := fmt.Sprintf("the coordinator of group %s answers %v. Repeat the command", q.Group, status.Err)
		return nil, &klammapi.Refusal{Status: http.StatusConflict, Text: text}
	}
	out := klammapi.ResetProgress{Waiting: resetMembers(status.Waiting), Removed: resetMembers(status.Removed)}
	if age := klammapi.Age(status.SinceConsumerCommit); int64(age) <= klammapi.RunningFor.Milliseconds() {
		out.ConsumerCommitted = age
	}
	out.Unfetched, out.FromStart = r.seenPartitions(status.Unfetched), r.seenPartitions(status.FromStart)
	return out, nil
}

func (r *request) seenPartitions(partitions []cluster.TopicPartition) (names []string) {
	for _, tp := range partitions {
		if r.Sees(tp.Topic) {
			names = append(names, tp.String())
		}
	}
	return names
}

func resetMembers(members []group.WaitingMember) (out []klammapi.ResetMember) {
	for _, m := range members {
		name, host := cmp.Or(m.InstanceID, m.ClientID), strings.TrimPrefix(m.ClientHost, "/")
		out = append(out, klammapi.ResetMember{ID: m.MemberID, Name: name, Host: host})
	}
	return out
}
