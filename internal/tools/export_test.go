package tools_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records"
)

func TestDownloadsAreImportedExactlyOrRefused(t *testing.T) {
	t.Parallel()
	registry := srfake.New()
	t.Cleanup(registry.Close)
	registry.SeedSchema("t-value", 1, 1, sr.Schema{Schema: `{"type":"record","name":"O","fields":[{"name":"n","type":"int"}]}`})
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.mask": "pay:card", "web.schema.registry.url": registry.URL()}))
	fill := func(topic, file string) {
		r.Command(t, "", "topic create -p 2 "+topic+" retention.ms=-1 message.timestamp.after.max.ms=9223372036854775807", 0)
		r.Command(t, file, "topic import "+topic+" -", 0)
	}
	const file = `{"partition":0,"offset":0,"timestamp":1001,"key":"","value":{"base64":"AAAAAAFU"},"incomplete":null}
{"partition":0,"offset":1,"timestamp":1700000000123456,"key":{"base64":"/w=="},"value":null}
{"partition":1,"offset":0,"timestamp":2000,"key":null,"value":"{ \"a\": \"(hidden)\" }"}
{"partition":1,"offset":1,"timestamp":-1,"key":"k","value":"","headers":[{"key":"h","value":null},{"key":"h","value":""}],"incomplete":false}
`
	fill("t", file)
	for i, query := range []string{"as=text", "as=hex&from=oldest"} {
		_, download := r.Get(t, "/topics/t/download?"+query)
		topic := fmt.Sprint("copy", i)
		fill(topic, download)
		if got, _ := r.Command(t, "", "topic export "+topic+" -", 0); got != file {
			t.Errorf("%s: the download\n%swas imported as\n%s", query, download, got)
		}
	}
	fill("pay", `{"partition":0,"value":"{\"card\":1}"}`)
	fill("odd", `{"partition":0,"value":"","headers":[{"key":{"base64":"/w=="}}]}`)
	for topic, cause := range map[string]string{"t": "decoded", "pay": "masked", "odd": "replaced bytes"} {
		_, download := r.Get(t, "/topics/"+topic+"/download")
		_, message := r.Command(t, download, "topic import copy0 - --yes", 1)
		if !strings.Contains(message, "the console has "+cause) || !strings.Contains(message, "Wrote 0 records") {
			t.Errorf("%s: %s", topic, message)
		}
	}
}

func TestAnExportHasTheCommittedRecordsOfItsStart(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"transaction.state.log.num.partitions": "1",
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"}))
	r.Command(t, "", "topic create t -p 1", 0)
	ctx, cl := t.Context(), r.Client(t, kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("t"))
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	// The last transaction can only begin when the markers of the others are written.
	for _, value := range []string{"aborted", "committed", "aborted", "open"} {
		must(cl.BeginTransaction(), cl.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
		if value != "open" {
			must(cl.EndTransaction(ctx, value == "committed"))
		}
	}
	path := filepath.Join(t.TempDir(), "t.jsonl")
	r.Command(t, "", "topic export t --timeout 2s "+path, 7)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("an export behind an open transaction has left a file: %v", err)
	}
	if piped, _ := r.Command(t, "", "topic export t - --timeout 2s", 7); piped != `{"incomplete":true}`+"\n" {
		t.Errorf("an export behind an open transaction has written %s", piped)
	}
	file, notes := r.Command(t, "", "topic export t - --partial", 0)
	if strings.Count(file, "\n") != 1 || !strings.Contains(file, "committed") || !strings.Contains(notes, "open transaction") {
		t.Errorf("exported %s%s", file, notes)
	}

	for query, want := range map[string][3]int{"": {4, 2, 1}, "from=oldest": {4, 2, 1}, "offset=6": {1, 0, 1}, "committed=1": {1}} {
		_, page := r.Get(t, "/topics/t?"+query)
		count := func(text string) int { return strings.Count(page, text) }
		if got := [3]int{count(`<tr id="r`), count(">aborted</span> aborted"), count(">pending</span> open")}; got != want {
			t.Errorf("%q: the console has %v records, aborted and pending ones; want %v", query, got, want)
		}
	}
	_, download := r.Get(t, "/topics/t/download")
	if _, message := r.Command(t, download, "topic import t -", 1); !strings.Contains(message, "was aborted") {
		t.Errorf("the import of aborted records: %s", message)
	}

	client, err := ops.Open(ctx, []string{r.Addr})
	must(err)
	defer client.Close()
	var values string
	early, earlyErr := records.NewExport(ctx, client, "t", testcluster.Patience)
	late, lateErr := records.NewExport(ctx, client, "t", testcluster.Patience)
	patient, patientErr := records.NewExport(ctx, client, "t", testcluster.Patience)
	must(earlyErr, lateErr, patientErr, cl.EndTransaction(ctx, kgo.TryCommit))
	collect := func(r *recordfile.Record) error { values += string(r.Value); return nil }
	if err := early.Run(ctx, collect); err != nil || values != "committed" {
		t.Errorf("after a later commit: %q, %v", values, err)
	}
	must(patient.AwaitTransactions(ctx, testcluster.Patience))
	if values = ""; patient.Run(ctx, collect) != nil || values != "committedopen" || len(patient.Held) > 0 {
		t.Errorf("after a wait for the transaction: %q, and %v are held", values, patient.Held)
	}
	r.Command(t, "", "topic truncate t --yes", 0)
	if err := late.Run(ctx, collect); !strings.Contains(fmt.Sprint(err), "deleted during the export") {
		t.Errorf("after a truncation: %v", err)
	}
}

func TestAPartOfAnExportIsOnlyImportedOnPurpose(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	for _, topic := range []string{"t -p 2", "copy -p 2", "wide -p 12"} {
		r.Command(t, "", "topic create "+topic, 0)
	}
	for _, key := range strings.Fields("a b c d") {
		r.Command(t, "", "produce t v --key "+key, 0)
	}
	whole, _ := r.Command(t, "", "topic export t -", 0)
	empty, _ := r.Command(t, "", "topic export copy -", 0)
	failed, _ := r.Command(t, "", "topic export nosuch -", 3)
	unreachable, _ := r.Command(t, "", "topic export t - --command-config nosuch", 1)
	head, cut := whole[:strings.IndexByte(whole, '\n')+1], filepath.Join(t.TempDir(), "cut")
	if err := os.WriteFile(cut, []byte(head), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		input, args string
		code        int
		says        string
	}{
		{whole, "copy -", 0, "Imported 4"},
		{whole, "wide - --dry-run", 1, "from 2 partitions, but wide has 12"},
		{empty, "copy -", 0, "Imported 0"},
		{"", "copy -", 1, "is empty"},
		{failed, "copy -", 1, "the export has failed"},
		{unreachable, "copy -", 1, "the export has failed"},
		{head, "copy -", 1, "missing. Wrote 0 records"},
		{head, "copy - --keep-partitions", 7, "missing. Wrote 1 record"},
		{"", "copy " + cut, 1, "missing. Wrote 0 records"},
		{"", "copy --partial " + cut, 0, "Imported 1"},
	} {
		out, notes := r.Command(t, c.input, "topic import "+c.args, c.code)
		if !strings.Contains(out+notes, c.says) {
			t.Errorf("%q into %s: %s%s", c.input, c.args, out, notes)
		}
	}
}

func TestAnImportIntoOtherPartitionsIsRefusedBeforeItsFirstWrite(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	for _, topic := range []string{"t -p 6", "same -p 6", "wide -p 12", "narrow -p 3"} {
		r.Command(t, "", "topic create "+topic, 0)
	}
	const count = 1000 // more than a pipe is held in memory
	var all []*kgo.Record
	for i := range count {
		all = append(all, &kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: []byte(strings.Repeat("v", 10<<10))})
	}
	if err := r.Client(t).ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	whole, _ := r.Command(t, "", "topic export t -", 0)
	unmarked := strings.NewReplacer(`,"incomplete":null`, "", `,"incomplete":false`, "").Replace(whole)
	for _, text := range []string{whole, unmarked} {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for args, code := range map[string]int{"wide -": 1, "wide " + file: 1, "narrow " + file: 3} {
			if _, notes := r.Command(t, text, "topic import "+args, code); !strings.Contains(notes, "Wrote 0 records") {
				t.Errorf("%s: %s", args, notes)
			}
		}
	}
	for _, args := range []string{"same -", "wide - --keep-partitions"} {
		r.Command(t, whole, "topic import "+args, 0)
		if got, _ := r.Command(t, "", "topic export "+strings.Fields(args)[0]+" -", 0); got != whole {
			t.Errorf("%s: the topic has %d other records", args, strings.Count(got, "\n"))
		}
	}

	// A partitioner of the producers' own only shows in the last line that the number of partitions is right.
	own := strings.ReplaceAll(whole, `{"partition":5,`, `{"partition":0,`) + `{"partition":5,"value":""}`
	own = strings.Replace(own, `{"partition":0,`, `{"partition":1,`, 1)
	if out, _ := r.Command(t, own, "topic import same -", 0); !strings.Contains(out, "Imported 1,001 records") {
		t.Error(out)
	}
}

func TestAnImportWritesNothingAfterARefusedRecord(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	r.Command(t, "", "topic create t -p 1 cleanup.policy=compact", 0)
	keyed := strings.Repeat(`{"partition":0,"key":"k","value":"`+strings.Repeat("v", 1000)+`"}`+"\n", 3000)
	_, notes := r.Command(t, keyed+`{"partition":0,"value":"no key"}`+"\n"+keyed, "topic import t -", 7)
	if !strings.Contains(notes, "line 3001: ") || !strings.Contains(notes, "--skip 3000") {
		t.Error(notes)
	}
	if ends := r.Tool(t, "get-offsets --topic t", ""); strings.TrimSpace(ends) != "t:0:3000" {
		t.Error(ends)
	}
}

func TestConsumeAndExportReadABatchAbove100MiB(t *testing.T) {
	const written, size = 3, 35 << 20
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"message.max.bytes": "200000000", "socket.request.max.bytes": "200000000"}))
	producer := r.Client(t, kgo.ProducerBatchMaxBytes(150<<20), kgo.BrokerMaxWriteBytes(200<<20), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	first := kgo.AbortingFirstErrPromise(producer)
	for range written {
		producer.Produce(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, size)}, first.Promise())
	}
	client, err := ops.Open(t.Context(), []string{r.Addr})
	if err := errors.Join(err, producer.Flush(t.Context()), first.Err()); err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	consumed, exported := 0, 0
	err = records.Consume(t.Context(), client, records.Read{Topic: "t", Partition: -1, Offset: -1}, func(r *kgo.Record) bool {
		consumed += len(r.Value)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	export, err := records.NewExport(t.Context(), client, "t", testcluster.Patience)
	if err == nil {
		err = export.Run(t.Context(), func(r *recordfile.Record) error { exported += len(r.Value); return nil })
	}
	if err != nil || consumed != written*size || exported != written*size {
		t.Errorf("%d bytes are consumed and %d exported: %v", consumed, exported, err)
	}
}
