package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/protocol/record"
)

func TestDumpShowsTheRecordsOfADirectoryAndWhereTheyEnd(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cut-[1]")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	bld := record.NewBuilder(record.BuilderOptions{BaseOffset: 40})
	bld.Append(1000, []byte("k"), []byte("first\n"))
	bld.Append(1700000000123456, nil, nil) // microseconds
	b, err := bld.Build()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "00000000000000000040.log")
	if err := os.WriteFile(file, b, 0o644); err != nil {
		t.Fatal(err)
	}
	var out, errs strings.Builder
	if code := run([]string{"log", "dump", dir}, &out, &errs); code != 0 || errs.Len() > 0 {
		t.Errorf("exit code %d: %s", code, errs.String())
	}
	want := "40 1970-01-01T00:00:01.000Z \"k\" \"first\\n\"\n41 55840-11-08T22:15:23.456Z null null\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("shown: %s", out.String())
	}
	out.Reset()
	want = `"records":[{"offset":40,"time":"1970-01-01T00:00:01Z","key":"aw==","value":"Zmlyc3QK"},{"offset":41,"time":"55840-11-08T22:15:23.456Z","key":null,"value":null}]}` + "\n"
	if code := run([]string{"log", "dump", "-o", "json", "--last", "0", dir}, &out, &errs); code != 0 || !strings.HasSuffix(out.String(), want) {
		t.Errorf("as JSON: exit code %d: %s%s", code, &out, &errs)
	}
	if err := os.WriteFile(file, b[:len(b)-3], 0o644); err != nil {
		t.Fatal(err)
	}
	if code := run([]string{"log", "dump", file}, &out, &errs); code != 1 || !strings.Contains(errs.String(), "byte 0 of") {
		t.Errorf("a torn file: exit code %d, %s", code, errs.String())
	}
}
