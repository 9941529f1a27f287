package etcdmember

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"google.golang.org/protobuf/proto"

	"klamm/internal/base/wait"
)

// This file reads whose data a directory has, without starting its member.

// IsLone reports whether a directory has the data of a member that has never had an address, such as a restored backup.
func IsLone(dir string) bool {
	d := &dataDir{path: dir}
	return d.readMarker() == nil && d.kind == loneKind && d.hasData()
}

// memberID returns the id at the beginning of the write-ahead log. The directory must have data.
func (d *dataDir) memberID() (uint64, error) {
	f, err := os.Open(d.logs()[0])
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // only read
	for records := wal.NewDecoder(fileutil.NewFileReader(f)); ; {
		var r walpb.Record
		if err := records.Decode(&r); err != nil {
			return 0, fmt.Errorf("read %s: %w", f.Name(), err)
		}
		switch r.GetType() {
		case wal.CrcType:
			records.UpdateCRC(r.GetCrc())
		case wal.MetadataType:
			var m pb.Metadata
			err := proto.Unmarshal(r.Data, &m)
			return m.GetNodeID(), err
		}
	}
}

// isOnlyMember reports whether the database lists this member and no other.
func (d *dataDir) isOnlyMember() (is bool) {
	if !d.hasData() {
		return false
	}
	id, err := d.memberID()
	if err != nil {
		return false
	}
	options := &bolt.Options{ReadOnly: true, Timeout: time.Second}
	db, err := bolt.Open(filepath.Join(d.path, "member", "snap", "db"), 0o600, options)
	if err != nil {
		return false
	}
	defer func() { _ = db.Close() }() // only read
	err = db.View(func(tx *bolt.Tx) error {
		members := tx.Bucket(schema.Members.Name())
		is = members != nil && members.Stats().KeyN == 1 && members.Get(fmt.Appendf(nil, "%x", id)) != nil
		return nil
	})
	return is && err == nil
}

// ListedAddress returns the address at which c.Peers list the member whose data is in c.Dir, or "". If there is such
// data, it waits until one of them responds. That needs no quorum, which may depend on this member.
func ListedAddress(ctx context.Context, c MemberConfig) (string, error) {
	d := &dataDir{path: c.Dir}
	if !d.hasData() || IsLone(c.Dir) {
		return "", nil
	}
	id, err := d.memberID()
	if err != nil {
		c.Log.Warn("ignoring the data of an earlier etcd member", "err", err)
		return "", nil
	}
	l, err := newLinks(c)
	if err != nil {
		return "", err
	}
	defer l.close()
	for waited := time.Duration(0); ; waited += promoteEvery {
		answers, errs := l.ask(ctx, c.Peers)
		if m, ok := slices.Concat(answers...).ByID(id); ok {
			return m.Addr(), nil
		}
		if slices.Contains(errs, nil) {
			return "", nil
		}
		if waited%quorumNoticeEvery == quorumNoticeAfter {
			c.Log.Warn("waiting for an etcd member", "missing", wait.Explain(ctx, strings.Join(l.missing(ctx, c.Peers), "; ")))
		}
		if !wait.Sleep(ctx, promoteEvery) {
			return "", fmt.Errorf("wait for an etcd member: %w", ctx.Err())
		}
	}
}
