package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"klamm/internal/tools/cli"
)

func TestAChangeNamesItsCluster(t *testing.T) {
	t.Parallel()
	cluster, dir := devCluster(t, map[string]string{"web.cluster.name": "prod"}), t.TempDir()
	addr, other := cluster.Bootstrap[0], cluster.Bootstrap[1]
	inProd, atOther := "In context prod ("+addr+"):\n", "In the cluster at "+other+":\n"
	both := map[string]string{"KLAMM_CONTEXT": "prod", "KLAMM_BROKERS": other}
	for _, c := range []struct {
		line        string
		piped       bool
		vars        map[string]string
		begins, has string
	}{
		{line: "context add prod -b " + addr, begins: "Context prod reaches", has: "It is now the current context"},
		{line: "topic create a", begins: inProd + "Created a"},
		{line: "topic create a", begins: inProd + "klamm: topic a exists"},
		{line: "topic create b", piped: true, begins: "Created b"},
		{line: "topic create c -b " + other, begins: "Created c"},
		{line: "topic create d -o json", begins: "{"},
		{line: "topic list", begins: "TOPIC"},
		{line: "produce a x", begins: inProd},
		{line: "topic consume a -n 2", begins: "These are the newest records.", has: "--num 2"},
		{line: "topic consume a -n 2", piped: true, begins: "x\n"},
		{line: "topic delete a", begins: inProd, has: "\n[prod] Delete it?"},
		{line: "topic delete b", vars: both, begins: atOther, has: "\n[" + other + "] Delete it?"},
		{line: "topic delete c --yes -c prod", vars: both, begins: inProd, has: "Deleted c."},
	} {
		var out strings.Builder
		env := cli.Env{Stdin: strings.NewReader("y\n"), Stdout: &out, Stderr: &out, Terminal: !c.piped,
			Interactive: !c.piped, Now: time.Now, ConfigDir: dir, Getenv: func(key string) string { return c.vars[key] }}
		cli.Main(t.Context(), strings.Fields(c.line), env, "test")
		if !strings.HasPrefix(out.String(), c.begins) || !strings.Contains(out.String(), c.has) {
			t.Errorf("klamm %s must begin with %q, and have %q:\n%s", c.line, c.begins, c.has, &out)
		}
	}

	resp, err := http.Get(cluster.Web + "/topics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	for _, want := range []string{"<title>Topics - prod - klamm</title>", ">prod</strong>"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the console lacks %s (%v):\n%s", want, err, page)
		}
	}
}
