package lifecycle

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// Files are the small files of one line that a broker keeps in its log dirs. Each begins with the cluster id.
type Files struct {
	Dirs      []commitlog.DirSpec
	ClusterID string
}

// SessionFile holds the id and, if the engine has one, the key of the broker's session, both in hex. A broker that
// was killed reads it when it starts again, and ends that session. Otherwise the cluster would take the broker for
// alive until the session expires, and reject it as a second one with the same id. The broker holds the locks of its
// log dirs at that time, so no older process of it can be alive.
//
// Only its owner can read the file: whoever has the key can end the session of a live broker.
const SessionFile = logfile.Session

const sessionFilePerm = 0o600

// formerSession is the session of an earlier process of this broker.
type formerSession struct {
	id  int64
	key []byte // nil if the engine has none
}

// formerSessions skips files that it cannot read. Their sessions expire.
func (f Files) formerSessions() []formerSession {
	var out []formerSession
	for _, d := range f.Dirs {
		if d.Err != nil {
			continue
		}
		data, err := vfs.ReadFile(d.FS, SessionFile)
		if err != nil {
			continue
		}
		fields := strings.Fields(string(data))
		if len(fields) < 2 || len(fields) > 3 || fields[0] != f.ClusterID {
			continue
		}
		var s formerSession
		if s.id, err = strconv.ParseInt(fields[1], 16, 64); err != nil {
			continue
		}
		if len(fields) == 3 {
			if s.key, err = hex.DecodeString(fields[2]); err != nil {
				continue
			}
		}
		out = append(out, s)
	}
	return out
}

// rememberSession writes the session to the first log dir that works.
func (f Files) rememberSession(s formerSession) error {
	return f.WriteToOne(func(fs vfs.FS) error { return writeSession(fs, f.ClusterID, s) })
}

// WriteToOne calls write for the log dirs in turn until it succeeds. It returns the last error.
func (f Files) WriteToOne(write func(vfs.FS) error) error {
	var last error
	for _, d := range f.Dirs {
		if d.Err != nil {
			continue
		}
		if last = write(d.FS); last == nil {
			return nil
		}
	}
	return last
}

// First returns the first log dir that could be opened, or nil.
func (f Files) First() vfs.FS {
	for _, d := range f.Dirs {
		if d.Err == nil {
			return d.FS
		}
	}
	return nil
}

func writeSession(fs vfs.FS, clusterID string, s formerSession) error {
	text := fmt.Sprintf("%s %x", clusterID, s.id)
	if len(s.key) > 0 {
		text += " " + hex.EncodeToString(s.key)
	}
	f, err := fs.OpenFile(SessionFile+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, sessionFilePerm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text+"\n"), 0)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fs.Rename(SessionFile+".new", SessionFile)
}

// endFormerSessions ends the sessions of this broker's former processes. It keeps a session that belongs to a broker
// with the same id and other addresses: the log dirs may be a copy of those of a live broker.
func (r *Registration) endFormerSessions(ctx context.Context) {
	ender, ok := r.o.Store.(coord.SessionEnder)
	if !ok {
		return
	}
	for _, s := range r.o.Files.formerSessions() {
		name := fmt.Sprintf("%#x", s.id)
		if elsewhere, holder := r.isRegisteredElsewhere(ctx, s.id); elsewhere {
			r.o.Log.Warn("the session in the log dirs belongs to a live broker with the same id and other addresses; is this a copy of its log dirs?",
				"session", name, "broker", r.o.Config.ID, "registration", holder)
			continue
		}
		if err := ender.EndSession(ctx, s.id, s.key); err != nil {
			r.o.Log.Warn("cannot end the session of the broker's former process; the start waits until it expires", "session", name, "err", err)
		}
	}
}

// isRegisteredElsewhere reports whether a session holds a registration of this id with other addresses than this
// broker's.
func (r *Registration) isRegisteredElsewhere(ctx context.Context, session int64) (elsewhere bool, registration string) {
	node, err := r.o.Store.Get(ctx, coord.BrokerPath(r.o.Config.ID))
	if err != nil || node.Stat.EphemeralOwner != session {
		return false, ""
	}
	holder, err := coord.DecodeBroker(node.Data)
	return err != nil || !slices.EqualFunc(holder.Endpoints, r.node.Endpoints, r.mayBeMine), string(node.Data)
}

// mayBeMine reports whether theirs can be an earlier address of this broker's listener. A listener with port 0 has
// another port after each start.
func (r *Registration) mayBeMine(theirs, mine cluster.Endpoint) bool {
	for _, l := range r.o.Config.AdvertisedListeners {
		if l.Port == 0 && l.Name == mine.Listener {
			theirs.Port = mine.Port
		}
	}
	return theirs == mine
}
