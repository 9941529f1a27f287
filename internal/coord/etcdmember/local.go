package etcdmember

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"google.golang.org/grpc"
)

// SocketName is a socket in the data directory of a single member, for tools on the same machine. Only the owner of the
// directory can use it.
const SocketName = "klamm.sock"

// socketPathMax is the longest path of a socket that systems allow, in bytes.
const socketPathMax = 100

// localEntrance serves the socket.
type localEntrance struct {
	server  *grpc.Server
	running sync.WaitGroup
}

// LocalEndpoint returns the URL of the socket of the single member in a directory, or "" if no member serves it.
func LocalEndpoint(ctx context.Context, dir string) string {
	path, err := filepath.Abs(filepath.Join(dir, SocketName))
	if err != nil {
		return ""
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	if err != nil {
		return ""
	}
	_ = conn.Close() // nothing was sent
	return "unix://" + path
}

// openLocal serves the socket. The member also works without it, so a path that is too long is not an error.
func (e *Engine) openLocal(ctx context.Context, s *etcdserver.EtcdServer) {
	path, err := filepath.Abs(filepath.Join(e.dir.path, SocketName))
	if err != nil || len(path) > socketPathMax {
		return
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "unix", path)
	if err != nil {
		e.log.Warn("cannot open the socket for tools on this machine; they cannot reach the embedded etcd while the broker runs", "socket", path, "err", err)
		return
	}
	e.local = &localEntrance{server: v3rpc.Server(s, nil, nil)}
	e.local.running.Go(func() { _ = e.local.server.Serve(l) }) // until close
}

func (l *localEntrance) close() {
	if l != nil {
		l.server.Stop()
		l.running.Wait()
	}
}
