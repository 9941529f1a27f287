package tools_test

import (
	"bufio"
	"io"
	"iter"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// latePage has the texts that a page must show, and must not show, before a frozen broker's time is over.
type latePage struct{ shows, lacks []string }

// Broker 2 is frozen, and leads a partition of the topic orders.
var latePages = map[string]latePage{
	"/":                             {[]string{"<h1>Overview</h1>", "Broker 2", "Under-replicated", "All 2 topics"}, []string{"All is well", "records a second", "has no changes"}},
	"/brokers":                      {[]string{"Broker 1 is the controller", "klamm test", "127.0.0.1:"}, []string{"does not answer"}},
	"/brokers/1":                    {[]string{"?tab=partitions", "Set for 10 minutes", "log.dirs"}, nil},
	"/brokers/2":                    {[]string{"Leads 1 partition", "Log dirs"}, []string{">up<", "It leads no partition", "All settings have", "has not reported"}},
	"/topics":                       {[]string{"2 topics", ">orders</a>"}, []string{`<td class="n">-</td>`}},
	"/topics?sort=size":             {[]string{"2 topics"}, []string{"No topics", ">orders</a>"}},
	"/topics/orders":                {[]string{"Partitions</dt><dd>2<", "factor</dt><dd>1<"}, []string{"no group", "No records", "7 days"}},
	"/topics/orders?tab=partitions": {[]string{"leads partition 1"}, []string{`<td class="n">-</td>`}},
	"/topics/orders?tab=groups":     {[]string{"<h1>orders"}, []string{"No group has read"}},
	"/groups":                       {[]string{"<h1>Consumer groups"}, []string{"No groups", "0 groups"}},
	"/groups/billing":               {[]string{">billing</h1>"}, []string{"No groups", "no offsets"}},
	"/deletions":                    {[]string{"Nothing is being deleted", " full, "}, []string{">not known<", "no refused deletion"}},
	"/controller":                   {[]string{"Broker 1 is the controller", "longest wait"}, []string{"No change since", "No broker has left"}},
	"/moves":                        {[]string{"No partition is being reassigned"}, nil},
	"/access":                       {[]string{"<h1>Users"}, []string{"No user has a password"}},
	"/audit":                        {[]string{"<h1>Audit"}, []string{"has no changes"}},
}

// besideFrozenBroker starts a broker that has not noticed yet that broker 2 is frozen. Later pages would not wait.
func besideFrozenBroker(t *testing.T) *testbroker.Broker {
	s := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full"}), s)
	r.AddKafkaAt(t, s, int32(listenSilently(t).Addr().(*net.TCPAddr).Port))
	for name, replicas := range map[string]string{"orders": `"0":[1],"1":[2]`, "other": `"0":[1]`} {
		if _, err := s.Multi(t.Context(), coord.Create(coord.TopicPath(name), []byte(`{"version":2,"partitions":{`+replicas+`}}`))); err != nil {
			t.Fatal(err)
		}
	}
	awaitTopics(t, r, "orders", "other")
	return r
}

// awaitTopics returns when the broker knows the partitions of the topics.
func awaitTopics(t *testing.T, r *testbroker.Broker, topics ...string) {
	seed := r.Client(t).SeedBrokers()[0]
	if !testcluster.Poll(t, func() bool {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), seed)
		return err == nil && len(resp.Topics) == len(topics)
	}) {
		t.Fatalf("the broker does not know the topics %q", topics)
	}
}

func TestALatePageShowsWhatItsBrokerKnows(t *testing.T) {
	t.Parallel()
	for path, want := range latePages {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			var early string
			// On a busy machine, even this broker may be late, or the time for the other one may be over.
			if !testcluster.Poll(t, func() bool {
				for early = range versionsOf(t, besideFrozenBroker(t).Web+path) {
					if want.matches(early) {
						return true
					}
				}
				return false
			}) {
				t.Errorf("%s must show %q without %q: %s", path, want.shows, want.lacks, early)
			}
		})
	}
}

func TestTheCompletePageFollowsALateOne(t *testing.T) {
	t.Parallel()
	var r *testbroker.Broker
	var early, page string
	if !testcluster.Poll(t, func() bool {
		r = besideFrozenBroker(t)
		body, _ := io.ReadAll(navigate(t, r.Web+"/brokers")) // a part fails the checks
		early, page, _ = strings.Cut(string(body), "<title>Brokers - ")
		return strings.Contains(early, "Waiting for broker 2.") && strings.Contains(testbroker.MainPart(page), "does not answer")
	}) {
		t.Fatalf("no version names the broker, or the page does not follow: %s%s", early, page)
	}
	if strings.Count(early+page, "<body>") != 1 || strings.Count(early, "<div") != strings.Count(early, "</div>") {
		t.Errorf("the page is not one document: %s", early)
	}
	body, _ := io.ReadAll(navigate(t, r.Web+"/groups"))
	if _, page, _ := strings.Cut(string(body), `<main id="main"`); !strings.Contains(page, "No response from broker 2.") || !strings.Contains(page, "<h1>Consumer groups") {
		t.Errorf("the complete page of the groups does not name the silent broker: %s", page)
	}
}

func (p latePage) matches(early string) bool {
	has := func(text string) bool { return strings.Contains(early, text) }
	return has(`class="early"`) && !slices.ContainsFunc(p.lacks, has) && !slices.ContainsFunc(p.shows, func(text string) bool { return !has(text) })
}

// navigate asks for a page as a browser does.
func navigate(t *testing.T, address string) io.ReadCloser {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Sec-Fetch-Mode", "navigate")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp.Body
}

// versionsOf yields the versions of a page while they arrive. Each ends with the navigation for phones.
func versionsOf(t *testing.T, address string) iter.Seq[string] {
	return func(yield func(string) bool) {
		body := navigate(t, address)
		defer body.Close()
		for tags, text := bufio.NewReader(body), ""; ; {
			tag, err := tags.ReadString('>')
			if err != nil {
				return
			}
			if text += tag; strings.HasSuffix(tag, `<nav class="tabbar" aria-label="Pages">`) {
				if !yield(text) {
					return
				}
				text = ""
			}
		}
	}
}
