package recovery_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/storage/logfile"
	"klamm/internal/stores"
)

// formatsPage returns patterns for the names in the first column of the page's tables. <...> stands for a part of a
// name.
func formatsPage(t *testing.T) (patterns []*regexp.Regexp) {
	page, err := os.ReadFile("../../docs/internals/formats.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(string(page), -1) {
		for _, name := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
			pattern := regexp.MustCompile(`<[^>]+>`).ReplaceAllString(regexp.QuoteMeta(name[1]), `[^/]+`)
			patterns = append(patterns, regexp.MustCompile("^"+pattern+"$"))
		}
	}
	return patterns
}

// leaveTraces makes a cluster store as many kinds of files and nodes as it can in a moment.
func (s *storeCopies) leaveTraces() {
	ctx, adm := s.t.Context(), kadm.NewClient(s.client())
	must := func(_ any, err error) {
		s.t.Helper()
		if err != nil {
			s.t.Fatal(err)
		}
	}
	must(adm.CreateTopic(ctx, 1, 2, map[string]*string{"segment.bytes": new("1024"), "trash.retention.ms": new("3600000")}, "kept"))
	must(adm.CreateTopic(ctx, 1, 2, map[string]*string{"trash.retention.ms": new("3600000")}, "deleted"))
	s.produce("kept", 30)
	s.produce("deleted", 1)
	s.move("kept", 1)
	s.move("kept", 1, 2)
	txn := s.client(kgo.TransactionalID("aborts"), kgo.DefaultProduceTopic("kept"))
	must(nil, txn.BeginTransaction())
	must(nil, txn.ProduceSync(ctx, kgo.StringRecord("aborted")).FirstErr())
	must(nil, txn.EndTransaction(ctx, kgo.TryAbort))
	var offsets kadm.Offsets
	offsets.AddOffset("deleted", 0, 1, -1)
	must(nil, adm.CommitAllOffsets(ctx, "billing", offsets))
	must(adm.DeleteTopic(ctx, "deleted"))
}

func TestThePageOfFormatsHasEveryFileAndNode(t *testing.T) {
	t.Parallel()
	s := newStores(t, 2)
	s.backUp()
	s.create("unknown-to-the-backup", 1)
	s.produce("unknown-to-the-backup", 1)
	s.restore()
	s.leaveTraces()
	s.stop()
	var names []string
	metas, err := filepath.Glob(filepath.Join(s.dir, "*", logfile.Meta))
	for _, meta := range metas {
		err = errors.Join(err, fs.WalkDir(os.DirFS(filepath.Dir(meta)), ".", func(name string, e fs.DirEntry, err error) error {
			if name != "." && err == nil {
				names = append(names, e.Name()+map[bool]string{true: "/"}[e.IsDir()])
			}
			return err
		}))
	}
	if err != nil || len(metas) != 2 {
		t.Fatalf("log dirs %v: %v", metas, err)
	}
	for _, n := range s.nodes() {
		names = append(names, n.Path)
		for _, field := range regexp.MustCompile(`"(klamm\w*)":`).FindAllSubmatch(n.Data, -1) {
			names = append(names, string(field[1]))
		}
	}
	patterns := formatsPage(t)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		isParent := slices.ContainsFunc(names, func(other string) bool {
			return name[0] == '/' && strings.HasPrefix(other, strings.TrimSuffix(name, "/")+"/")
		})
		if !isParent && !slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) }) {
			t.Errorf("docs/internals/formats.md lacks %s", name)
		}
	}
	for _, name := range []string{logfile.Keep, logfile.TxnSummaries, logfile.Leaderships, coord.RestoredPath} {
		if !slices.Contains(names, name) {
			t.Errorf("the cluster has not stored %s, so the test sees too little", name)
		}
	}
}

// nodes returns the tree of the stopped cluster.
func (s *storeCopies) nodes() []coord.Node {
	s.t.Helper()
	c, err := stores.OpenEtcdDir(s.t.Context(), filepath.Join(s.dir, "etcd"), slog.New(slog.DiscardHandler))
	if err != nil {
		s.t.Fatal(err)
	}
	nodes, err := coord.ReadTree(s.t.Context(), c.Store, coord.TreeReading{})
	if err := errors.Join(err, c.Close()); err != nil {
		s.t.Fatal(err)
	}
	return nodes
}
