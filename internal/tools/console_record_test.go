package tools_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
)

func TestARecordIsShownBeforeItIsWrittenAndAuditedWithoutItsContent(t *testing.T) {
	t.Parallel()
	s := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full"})).Browser(t)
	s.Change("/topics/new", "name", "orders", "partitions", "7")
	for _, key := range []string{"secret-1", "secret-2", "secret-3", ""} {
		page := s.Post("/topics/orders/record", url.Values{"key": {key}, "value": {"<b>secret"}, "headers": {"h=secret"}})
		s.Shows(page, "cannot be undone", "<dd>&lt;b&gt;secret</dd>", "<dd>h=secret</dd>")
		back := s.Follow(page, "Back")
		if key == "secret-1" {
			s.Shows(back, "No records.")
		}
		partition := regexp.MustCompile(`<dd>(\d), chosen`).FindStringSubmatch(page)[1]
		s.Shows(s.Press(page, "Produce"), "Written to partition "+partition+" ")
		if audit := s.Shows(s.Get("/audit"), "produce a record at offset 0 of partition "+partition+" of topic orders"); strings.Contains(audit, "secret") {
			t.Errorf("the audit has the content of a record: %s", testbroker.MainPart(audit))
		}
	}
	s.Shows(s.Post("/changes/unknown/plan", nil), "no longer known")
}

func TestARefusedRecordIsAuditedWithItsPrincipal(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	s.Shows(s.Preview("/topics/orders/record", "raw", "1", "value", "v"), "needs the permission write")
	write := []klammapi.Rule{{Principal: "User:anna", Operation: "write", Kind: "topic", Name: "orders"}}
	s.check(s.admin.AddRules(t.Context(), write))
	preview := s.Preview("/topics/orders/record", "raw", "1", "value", "v")
	_, err := s.admin.RemoveRules(t.Context(), write)
	s.check(err)
	s.Shows(s.Confirm(preview), "Not done")
	if len(s.audited) == 0 {
		t.Fatal("the audit has no entry")
	}
	if c := <-s.audited; c.By != "User:anna" || c.From != "127.0.0.1" || c.Refused == "" {
		t.Errorf("the audit has %+v", c)
	}
}
