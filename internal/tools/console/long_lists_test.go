package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

func TestThePagesOfATopicShowAPartOfManyReaders(t *testing.T) {
	report := &ops.TopicReport{Name: "orders"}
	for i := range rowsShown + 50 {
		report.Readers = append(report.Readers, ops.Reader{Group: fmt.Sprint("reader-", i), Members: i / rowsShown})
	}
	page := rendered(t, "topic", topicPage{TopicReport: report, Tab: "groups"}, true)
	wantText(t, page, "And 50 more groups.")
	if n := strings.Count(page, ">reader-"); n != rowsShown {
		t.Errorf("the page has %d readers", n)
	}
}

func TestFindingsAboutManyGroupsDoNotFillTheOverview(t *testing.T) {
	state := finding.State{Partitions: &klammapi.PartitionCounts{All: 1}, Brokers: []klammapi.Broker{{ID: 1, Controller: true}}}
	for i := range 500 {
		state.Groups = append(state.Groups, klammapi.Group{Name: fmt.Sprint("idle-", i), Behind: 1e6})
	}
	state.Groups = append(state.Groups, klammapi.Group{Name: "billing", Members: 1, Behind: 5, Falling: &klammapi.Falling{}})
	p := overviewPage{Partitions: state.Partitions}
	p.judge(&request{Server: &Server{o: Options{Now: time.Now}}, session: new(session)}, state)
	wantText(t, rendered(t, "overview", p, true), "501 problems need attention", "Group idle-9 ", "lag of group billing", "And 490 more like these.")
}

func TestThePageOfDeletionsShowsAPartOfManyLeftovers(t *testing.T) {
	var p deletionsPage
	for i := range rowsShown + 50 {
		p.Leftovers = append(p.Leftovers, klammapi.Leftover{Topic: fmt.Sprint("left-", i)})
	}
	page := rendered(t, "deletions", p, true)
	wantText(t, page, "And 50 more.")
	if n := strings.Count(page, ">left-"); n != rowsShown {
		t.Errorf("the page has %d leftovers", n)
	}
}
