package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testsize"
	"klamm/internal/tools/cli"
)

// Every example of the help runs in a pipe, at 60, 100 and 160 columns, and as JSON, which must decode to the original
// struct. Changes run with --dry-run.
func TestExamplesRunAtEveryWidth(t *testing.T) {
	cluster := devCluster(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"schema.registry.listen": "127.0.0.1:0"})
	dir := t.TempDir()
	t.Chdir(dir)
	run := func(width int, observe func(any), args ...string) (code int, out, errs string) {
		var stdout, stderr bytes.Buffer
		env := cli.Env{Stdin: strings.NewReader("1\n2\n"), Stdout: &stdout, Stderr: &stderr, Terminal: width > 0, Width: width, Now: time.Now, ConfigDir: dir, Observe: observe,
			Getenv: func(key string) string { return map[string]string{"KLAMM_BROKERS": cluster.BootstrapServers()}[key] }}
		code = cli.Main(t.Context(), args, env, "test")
		return code, stdout.String(), stderr.String()
	}
	for name, text := range map[string]string{"order.avsc": `"long"`, "money.proto": "message Money {}", "payment.proto": `import "money.proto";`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range []string{
		"topic create orders -p 12", "topic create orders-eu", "topic create payments", "produce orders one", "user create billing", "acl allow billing read topic orders",
		"quota set user=billing produce=10MB/s", "group seek billing --topic orders --to oldest --yes", "context add prod -b " + cluster.Bootstrap[0], "config set brokers log.retention.ms=7d",
		"rule set pay.* replicas.min=3", "schema add orders-value order.avsc", "schema add money money.proto",
		"topic create connect-status cleanup.policy=compact",
		`produce connect-status --key status-connector-orders-sink {"state":"RUNNING","worker_id":"w1:8083","generation":1}`,
	} {
		if code, out, errs := run(0, nil, strings.Fields(line)...); code != 0 {
			t.Fatalf("klamm %s: %d\n%s%s", line, code, out, errs)
		}
	}
	if err := os.WriteFile("plan.json", []byte(`{"version":1,"partitions":[{"topic":"payments","partition":0,"replicas":[1,2,3]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap...), kgo.ClientID("billing"),
		kgo.TransactionalID("billing-7"), kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "payments"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	empty := http.NewServeMux() // stands for the other registry of an example
	empty.HandleFunc("/subjects", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") })
	other := httptest.NewServer(empty)
	defer other.Close()
	// These examples return an error here, because the thing does not exist, or exists already, or because the answer
	// is no. The sessions run these commands.
	refused := []string{"txn abort --producer", "deletion why", "deletion finish", "trash restore", "trash purge", "broker forget", "log move", "topic create", "user create", "acl check", "context add",
		"reassign plan --without", "broker decommission", "engine move", "undo orders", "undo apply", "undo purge", "backup"}
	for _, e := range cli.Examples() {
		args, line := e.Args, strings.Join(e.Args, " ")
		if e.Changes {
			args = append(args, "--dry-run")
		}
		if e.Local || slices.Contains(args, "--follow") || slices.ContainsFunc(refused, func(a string) bool { return strings.HasPrefix(line, a) }) {
			continue
		}
		args = slices.DeleteFunc(slices.Clone(args), func(a string) bool { return a == "--watch" })
		if at := slices.Index(args, "http://registry:8081"); at >= 0 {
			args[at] = other.URL
		}
		if at := slices.Index(args, "--run"); at >= 0 {
			args[at+1] = "echo {id} on {host}" // these brokers have one host
		}
		t.Run(strings.ReplaceAll(line, "/", "_"), func(t *testing.T) {
			for _, width := range testsize.Pick([]int{0, 60}, []int{0, 60, 100, 160}) {
				code, out, errs := run(width, nil, args...)
				if code != 0 {
					t.Fatalf("%d columns: exit code %d\n%s%s", width, code, out, errs)
				}
				for _, l := range strings.Split(out, "\n") {
					if n := utf8.RuneCountInString(l); width > 0 && n > width && !strings.HasPrefix(strings.TrimSpace(l), "klamm ") {
						t.Errorf("%d columns: a line has %d: %s", width, n, l)
					}
				}
			}
			var data any
			code, out, errs := run(0, func(v any) { data = v }, append(args, "-o", "json")...)
			if code != 0 {
				t.Fatalf("as JSON: exit code %d\n%s%s", code, out, errs)
			}
			if data == nil {
				return // it writes records, which have a form of their own
			}
			if err := readBack(data, out+errs); err != nil {
				t.Error(err)
			}
		})
	}
	if _, err := os.Stat(filepath.Join(dir, "contexts.yaml")); err != nil {
		t.Error(err)
	}
}

// readBack returns an error unless text decodes to the same data.
func readBack(data any, text string) error {
	back := reflect.New(reflect.TypeOf(data))
	dec := json.NewDecoder(strings.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(back.Interface()); err != nil {
		return fmt.Errorf("%w\n%s", err, text)
	}
	again, err := json.Marshal(back.Interface())
	if err != nil {
		return err
	}
	if want, err := json.Marshal(data); err != nil || !bytes.Equal(again, want) {
		return fmt.Errorf("%s\nread back as\n%s", want, again)
	}
	return nil
}

// checkedMain is the command of the sessions. It fails if the JSON of a result does not read back.
func checkedMain() {
	observe = func(data any) {
		text, err := json.Marshal(data)
		if err = errors.Join(err, readBack(data, string(text))); err != nil {
			panic(err)
		}
	}
	main()
}
