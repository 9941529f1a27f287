package devcontrol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
)

// ErrNoCluster means that no `klamm dev` of this account has a broker at an address.
var ErrNoCluster = errors.New("no klamm dev runs there")

// A connection carries one request and its response, as JSON.
type (
	request struct {
		Action Action `json:"action,omitempty"` // "" only lists the brokers
		Broker int32  `json:"broker,omitempty"`
	}
	response struct {
		Brokers []Broker `json:"brokers"`
		Error   string   `json:"error,omitempty"`
	}
)

// socketDir ignores TMPDIR, which can differ between two terminals, and can be too long for the path of a socket.
func socketDir() string { return "/tmp/klamm-dev." + strconv.Itoa(os.Geteuid()) }

// checkPrivate returns an error if another account could have put a socket into a directory, or could use one there.
func checkPrivate(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if !info.IsDir() || info.Mode().Perm()&0o077 != 0 || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a private directory of this account; remove it", dir)
	}
	return nil
}

func socketOf(address string) (string, error) {
	host, port, _ := net.SplitHostPort(address) // both are empty after an error
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || host != "127.0.0.1" && host != "localhost" {
		return "", ErrNoCluster
	}
	return filepath.Join(socketDir(), port), checkPrivate(socketDir())
}

// Serve answers commands until stop is called.
func Serve(ctx context.Context, c Cluster) (stop func(), err error) {
	if err := os.Mkdir(socketDir(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
	}
	for _, b := range c.Brokers() {
		l, err := listen(ctx, b.Address)
		if err != nil {
			stop()
			return nil, err
		}
		running.Go(func() {
			<-ctx.Done()
			_ = l.Close() // a socket that stays is replaced by the next cluster
		})
		running.Go(func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				running.Go(func() { answer(ctx, conn, c) })
			}
		})
	}
	return stop, nil
}

func listen(ctx context.Context, address string) (net.Listener, error) {
	path, err := socketOf(address)
	if err != nil {
		return nil, err
	}
	if conn, err := dial(ctx, address); err == nil {
		_ = conn.Close() // it was only a check
		return nil, fmt.Errorf("another dev cluster has a broker at %s, which may be down; choose another --port", address)
	}
	_ = os.Remove(path) // that of a killed process; Listen reports one that stays
	return (&net.ListenConfig{}).Listen(ctx, "unix", path)
}

func answer(ctx context.Context, conn net.Conn, c Cluster) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var req request
	if json.NewDecoder(conn).Decode(&req) != nil {
		return
	}
	var resp response
	if req.Action != "" {
		if err := c.Do(ctx, req.Action, req.Broker); err != nil {
			resp.Error = err.Error()
		}
	}
	resp.Brokers = c.Brokers()
	_ = json.NewEncoder(conn).Encode(resp) // the command has ended
}

// Brokers is Cluster.Brokers for the cluster with a broker at an address.
func Brokers(ctx context.Context, address string) ([]Broker, error) {
	return ask(ctx, address, request{})
}

// Do is Cluster.Do for the cluster with a broker at an address. It returns the brokers afterwards.
func Do(ctx context.Context, address string, action Action, broker int32) ([]Broker, error) {
	return ask(ctx, address, request{action, broker})
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	path, err := socketOf(address)
	if err != nil {
		return nil, err
	}
	return (&net.Dialer{}).DialContext(ctx, "unix", path)
}

func ask(ctx context.Context, address string, req request) ([]Broker, error) {
	conn, err := dial(ctx, address)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, ErrNoCluster
	}
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var resp response
	err = json.NewEncoder(conn).Encode(req)
	if err == nil {
		err = json.NewDecoder(conn).Decode(&resp)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("klamm dev has ended without an answer: %w", err)
	case resp.Error != "":
		return nil, errors.New(resp.Error)
	}
	return resp.Brokers, nil
}
