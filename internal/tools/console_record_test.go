package tools_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"klamm/internal/testkit/testbroker"
)

func TestARecordIsShownBeforeItIsWrittenAndAuditedWithoutItsContent(t *testing.T) {
	t.Parallel()
	s := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full"})).Browser(t)
	s.Post("/topics", url.Values{"name": {"orders"}, "partitions": {"7"}})
	for _, key := range []string{"secret-1", "secret-2", "secret-3", ""} {
		page := s.Post("/topics/orders/record", url.Values{"key": {key}, "value": {"<b>secret"}, "headers": {"h=secret"}})
		s.Shows(page, "cannot be undone", "<dd>&lt;b&gt;secret</dd>", "<dd>h=secret</dd>")
		back := s.Shows(s.Follow(page, "Back"), `name="value">&lt;b&gt;secret</textarea>`)
		if key == "secret-1" {
			s.Shows(back, "No records.")
		}
		partition := regexp.MustCompile(`<dd>(\d), chosen`).FindStringSubmatch(page)[1]
		s.Shows(s.Press(page, "Produce"), "Written to partition "+partition+" ")
		if audit := s.Shows(s.Get("/audit"), "produce a record at offset 0 of partition "+partition+" of topic orders"); strings.Contains(audit, "secret") {
			t.Errorf("the audit has the content of a record: %s", testbroker.MainPart(audit))
		}
	}
	s.Shows(s.Get("/topics/orders/record?draft=unknown"), "no longer known")
}

func TestARefusedRecordIsAuditedWithItsPrincipal(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	s.Shows(s.Post("/topics/orders/produce", url.Values{"raw": {"1"}, "value": {"v"}}), "Not done")
	if len(s.audited) == 0 {
		t.Fatal("the audit has no entry")
	}
	if c := <-s.audited; c.By != "User:anna" || c.From != "127.0.0.1" || c.Refused == "" {
		t.Errorf("the audit has %+v", c)
	}
}
