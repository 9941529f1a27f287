package etcdmember

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The variables are read when the process starts, so the test runs itself with them.
func TestMembersAndClientsUseNoProxy(t *testing.T) {
	const inner = "KLAMM_TEST_BEHIND_PROXY"
	if os.Getenv(inner) != "" {
		joinBehindProxy(t)
		return
	}
	asked := make(chan string, 10_000)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Host
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
	cmd.Env = append(os.Environ(), inner+"=1", "HTTP_PROXY="+proxy.URL, "HTTPS_PROXY="+proxy.URL, "NO_PROXY=", "no_proxy=")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Parallel() // only now: while a process starts, it holds the ports and etcd's locks that other tests have closed
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
	var got []string
	for len(asked) > 0 {
		got = append(got, <-asked)
	}
	if fmt.Sprint(got) != "[provider.invalid]" {
		t.Errorf("the proxy was asked for %q", got)
	}
}

func joinBehindProxy(t *testing.T) {
	resp, err := http.Get("http://provider.invalid/")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	g := newGroup(t, 2)
	for i, p := range g.peers { // Go uses no proxy for loopback addresses, and for this name in lower case
		g.peers[i].Addr = strings.Replace(p.Addr, "127.0.0.1", "LOCALHOST", 1)
	}
	both := g.peers
	g.peers = both[:1]
	g.start(0)
	if err := g.membership().Add(t.Context(), both[1]); err != nil {
		t.Fatal(err)
	}
	g.peers = both
	g.start(1)
	g.awaitVoter(1)
}
