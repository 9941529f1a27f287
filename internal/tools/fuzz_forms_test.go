package tools_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/fuzz"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testsize"
)

const fuzzedPlan = `plan={"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":["any"]}]}`

// fuzzedForms has the addresses of forms, each with a seed. The corpus refers to their positions, so append new ones.
var fuzzedForms = []struct{ path, seed string }{
	{"/topics/new", "name=a&partitions=3&copies=1&keep=7d"},
	{"/topics/t/delete", ""},
	{"/topics/t/record", `key=\e&value=\r\xFF&escapes=1&headers=a=\N%0Ac=d&partition=0`},
	{"/topics/t/record", `key=k&value={"n":1}&json=1&headers=a=b`},
	{"/trash/old", "as=t&swap=1"},
	{"/trash/old/purge", ""},
	{"/settings", "of=topic/t&key=retention.ms&value=1d"},
	{"/settings", "of=brokers&key=log.segment.bytes&value=10MB"},
	{"/selected/protect", "topic=t&topic=old"},
	{"/selected/delete", "topic=t"},
	{"/topics/t/truncate", "before=all"},
	{"/deletions/protect", "pattern=t*"},
	{"/brokers/1/level", "logger=kafka.controller&level=TRACE"},
	{"/groups/g/seek", `to={"t":{"0":0}}`},
	{"/groups/g/seek", "to=-1h"},
	{"/moves/plan", "without=1&copies=1"},
	{"/moves/plan/manual", fuzzedPlan + "&throttle=10MB"},
	{"/moves/throttle", "throttle=20MB"},
	{"/moves/cancel", "topic=t"},
	{"/access/quotas", "client=user=a,client-id=b&limit=produce&value=1.5MB"},
	{"/access/rules", "who=a&may=read&kind=topic&name=t*&host=10.0.0.0/8&deny=1"},
	{"/access/rules/remove", "who=a&may=read&kind=group&name=g"},
	{"/access/users", "name=a"},
	{"/access/users/delete", "name=a"},
	{"/login", "user=a&password=b&to=/topics"},
	{"/login/link", "user=a&token=b"},
}

// FuzzConsoleForms sends fuzzed forms to the console of a running broker, and reads the pages that follow. It replaces
// the broker after each change, so that an input fails on its own.
func FuzzConsoleForms(f *testing.F) {
	testsize.SkipInSample(f, "it starts a broker for most forms")
	for i, form := range fuzzedForms {
		f.Add(uint8(i), form.seed)
	}
	var r *testbroker.Broker
	owner := &longLived{}
	f.Cleanup(owner.end)
	f.Fuzz(func(t *testing.T, number uint8, body string) {
		if owner.TB = t; r == nil {
			owner.end()
			r = startForForms(owner)
		}
		fuzz.LimitAllocations(t, formAllowance, len(body))
		err := postForm(t, r.Web, fuzzedForms[int(number)%len(fuzzedForms)].path, body)
		log := r.Log.Take()
		if err != nil || strings.Contains(log, "panic") {
			t.Error(err, log)
		}
		if t.Failed() || strings.Contains(log, "outcome=done") {
			r = nil
		}
	})
}

// formAllowance also has room for the work of a change, such as the largest topic that startForForms allows.
const formAllowance = 2 * pageAllowance

// startForForms adds access rules and the deleted topic old to startWithRecords.
func startForForms(t testing.TB) *testbroker.Broker {
	r := startWithRecords(t, map[string]string{"web.access": "full", "klamm.partitions.max": "100",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"})
	admin := kadm.NewClient(r.Client(t))
	_, errCreate := admin.CreateTopic(t.Context(), 1, 1, nil, "old")
	_, errDelete := admin.DeleteTopic(t.Context(), "old")
	if err := errors.Join(errCreate, errDelete); err != nil {
		t.Fatal(err)
	}
	return r
}

// postForm sends a form, follows its redirects, and confirms its preview. A redirect to another host is an error.
func postForm(t *testing.T, site, path, body string) error {
	browser := http.Client{Timeout: time.Minute, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		if next.URL.Host != via[0].URL.Host {
			return errors.New("the console redirects to another host")
		}
		if via[0].URL.Path == "/login" { // its target may be a stream
			return http.ErrUseLastResponse
		}
		return nil
	}}
	resp, err := browser.Post(site+path, "application/x-www-form-urlencoded", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err == nil && bytes.Contains(page, []byte(" data-preview>")) {
		(&testbroker.Browser{T: t, URL: site, Client: &browser}).Confirm(string(page))
	}
	return err
}

// longLived is a test whose brokers, clients and directories last until end is called. It reports to the current TB.
type longLived struct {
	testing.TB
	cleanups []func()
}

func (l *longLived) Cleanup(f func()) { l.cleanups = append(l.cleanups, f) }

func (l *longLived) TempDir() string {
	dir, err := os.MkdirTemp("", "fuzz")
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (l *longLived) end() {
	for _, f := range slices.Backward(l.cleanups) {
		f()
	}
	l.cleanups = nil
}
