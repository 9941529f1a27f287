package etcdstore

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

// ClientConfig configures the connection to an etcd outside this process.
type ClientConfig struct {
	// Endpoints are the URLs of members. A request goes to any member that works.
	Endpoints []string
	TLS       TLS
	User      string // "" for none
	Password  string
	// Own reports whether the members belong to klamm. They accept larger transactions than etcd does by default.
	Own bool
	Log *slog.Logger
}

// Limits of an etcd with default options, and the timeouts of clients.
const (
	foreignTxnOps     = 128 // --max-txn-ops, for each of the compares, the writes and the reads of a transaction
	foreignOpsMax     = 100 // including the operations inside an operation
	RemoteTryTimeout  = 3 * time.Second
	remoteDialTimeout = 2 * time.Second
	remoteSendMax     = 10 << 20
)

// ClusterRetryFor is long enough for reads and rejected writes to survive an election or two.
const ClusterRetryFor = 10 * time.Second

// The pause between the attempts of Dial, and the times at which it logs why it waits.
const (
	dialPause   = 500 * time.Millisecond
	noticeAfter = 2 * time.Second
	noticeEvery = 10 * time.Second
)

// Client is a connection to an etcd outside this process.
type Client struct {
	client  Remote
	options Options
	store   *Store
}

// Dial connects and waits until etcd answers or ctx ends. Meanwhile it logs the reason. Permanent errors, such as a
// wrong password, end the wait at once.
func Dial(ctx context.Context, c ClientConfig) (*Client, error) {
	client, err := NewRemote(c)
	if err != nil {
		return nil, err
	}
	o := Options{TryTimeout: RemoteTryTimeout, RetryFor: ClusterRetryFor, Log: c.Log}
	if !c.Own {
		o.opsMax, o.readsMax, o.multiOpsMax = foreignOpsMax, foreignTxnOps, foreignTxnOps/comparesPerOp
	}
	d := &Client{client: client, options: o}
	if err := d.await(ctx, c); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	if d.store, err = New(ctx, client, o); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return d, nil
}

func (c ClientConfig) ofClient() (clientv3.Config, error) {
	secured, err := c.TLS.Client()
	if err != nil {
		return clientv3.Config{}, err
	}
	config := clientv3.Config{
		Endpoints: c.Endpoints, TLS: secured,
		DialTimeout: remoteDialTimeout, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
		MaxCallSendMsgSize: remoteSendMax, Logger: Logger(c.Log),
		DialOptions: []grpc.DialOption{grpc.WithNoProxy(), grpc.WithConnectParams(reconnecting)},
	}
	if c.User != "" {
		config.DialOptions = append(config.DialOptions, (&login{user: c.User, password: c.Password}).dialOptions()...)
	}
	if secured != nil && len(c.Endpoints) > 0 && strings.HasPrefix(c.Endpoints[0], "https://") { // clientv3 decides by the first, too
		config.DialOptions = append(config.DialOptions, grpc.WithTransportCredentials(renewing{credentials.NewTLS(secured), c.TLS}))
	}
	return config, nil
}

// NewRemote returns a client. It connects and logs in at its first request.
func NewRemote(c ClientConfig) (Remote, error) {
	config, err := c.ofClient()
	if err != nil {
		return Remote{}, err
	}
	client, err := clientv3.New(config)
	if err != nil {
		return Remote{}, fmt.Errorf("connect to etcd at %s: %w", strings.Join(c.Endpoints, ", "), err)
	}
	return Remote{client}, nil
}

// reconnecting tries a member that is down every second. gRPC's default pause grows to two minutes, and a broker would
// return that much later than etcd.
var reconnecting = grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
	MinConnectTimeout: 5 * time.Second,
}

// isPermanent reports whether an error is permanent.
func isPermanent(err error) bool {
	for _, e := range []error{
		rpctypes.ErrAuthFailed, rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrAuthNotEnabled,
		rpctypes.ErrUserNotFound, rpctypes.ErrInvalidAuthToken, rpctypes.ErrInvalidAuthMgmt,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// await waits until etcd has a leader and allows this client to read. Its error contains the reason of the last
// failure.
func (d *Client) await(ctx context.Context, c ClientConfig) error {
	noticed := time.Now().Add(-noticeEvery + noticeAfter)
	var last error
	for {
		try, cancel := context.WithTimeout(ctx, remoteDialTimeout)
		_, err := d.client.Do(try, clientv3.OpGet(nodesBegin, clientv3.WithRange(nodesEnd), clientv3.WithLimit(1), clientv3.WithKeysOnly()))
		cancel()
		switch {
		case err == nil:
			return nil
		case isPermanent(err):
			return fmt.Errorf("etcd at %s: %w", strings.Join(c.Endpoints, ", "), err)
		}
		if last == nil || ctx.Err() == nil { // if ctx ends during an attempt, its error shows no reason
			last = err
		}
		if time.Since(noticed) >= noticeEvery {
			noticed = time.Now()
			c.Log.Warn("waiting for etcd", "endpoints", strings.Join(c.Endpoints, ","),
				"err", wait.Explain(ctx, c.reason(ctx, last).Error()))
		}
		if !wait.Sleep(ctx, dialPause) {
			return c.unanswered(ctx, last)
		}
	}
}

// unanswered returns an error with the reason why the wait ended and the reason of the last failure.
func (c ClientConfig) unanswered(ctx context.Context, last error) error {
	return fmt.Errorf("etcd at %s: %w: %w", strings.Join(c.Endpoints, ", "), context.Cause(ctx), c.reason(ctx, last))
}

// probeTimeout limits the test of one member.
const probeTimeout = time.Second

// reason returns the reasons why members cannot be reached, if err is only a timeout.
func (c ClientConfig) reason(ctx context.Context, err error) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	reasons := make([]string, len(c.Endpoints))
	var all sync.WaitGroup
	for i, e := range c.Endpoints {
		all.Go(func() {
			reasons[i] = e + " accepts connections but does not answer: it has no leader, or only one side uses TLS (etcd.tls.*)"
			if err := c.reach(ctx, e); err != nil {
				reasons[i] = fmt.Sprintf("%s: %v", e, err)
			}
		})
	}
	all.Wait()
	return errors.New(strings.Join(reasons, "; "))
}

// reach connects to one member. With TLS it also waits for the member's reaction to the client certificate.
func (c ClientConfig) reach(ctx context.Context, endpoint string) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", AddrOfURL(endpoint))
	if err != nil {
		return DialReason(err)
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	if !strings.HasPrefix(endpoint, "https://") {
		return nil
	}
	config, err := c.TLS.Client()
	if err != nil {
		return err
	}
	if config == nil { // https without etcd.tls.* uses the system's certificate authorities
		config = &tls.Config{}
	}
	config.NextProtos = []string{"h2"}
	if config.ServerName, _, err = net.SplitHostPort(AddrOfURL(endpoint)); err != nil {
		return err
	}
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return err
	}
	if end, ok := ctx.Deadline(); ok {
		_ = secured.SetReadDeadline(end)
	}
	if _, err := secured.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return nil
}

// Store returns the connection's store. It is closed with the connection.
func (d *Client) Store() coord.Store { return d.store }

// Connect opens another store on the connection. The caller must close it before the connection.
func (d *Client) Connect(ctx context.Context) (*Store, error) {
	return New(ctx, d.client, d.options)
}

// Close closes the connection. Open sessions expire after their ttl.
func (d *Client) Close() error {
	return errors.Join(d.store.Close(), d.client.Close())
}

// Remote is the Backend for an etcd outside this process. Every request requires a leader. So a member that is cut off
// from the others rejects it at once, and the client tries another member.
type Remote struct{ *clientv3.Client }

// Close closes the connections.
func (r Remote) Close() error { return ignoreCanceled(r.Client.Close()) }

// SetEndpoints replaces the addresses of the members. It does nothing if they are the same.
func (r Remote) SetEndpoints(urls ...string) {
	if !slices.Equal(urls, r.Endpoints()) {
		r.Client.SetEndpoints(urls...)
	}
}

// Do implements Backend.
func (r Remote) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	return r.Client.Do(clientv3.WithRequireLeader(ctx), op)
}

// Grant implements Backend.
func (r Remote) Grant(ctx context.Context, ttlSeconds int64) (*clientv3.LeaseGrantResponse, error) {
	return r.Client.Grant(clientv3.WithRequireLeader(ctx), ttlSeconds)
}

// Revoke implements Backend.
func (r Remote) Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error) {
	return r.Client.Revoke(clientv3.WithRequireLeader(ctx), id)
}

// renewLogin logs in again if etcd no longer accepts the token of the last login. Streams do not do that by themselves.
func (r Remote) renewLogin(ctx context.Context) error {
	_, err := r.Do(ctx, clientv3.OpGet(ProbeKey, clientv3.WithSerializable()))
	return err
}

// KeepAliveOnce sends one request to one member. While members reject the request, the client's own method repeats it
// without a pause until ctx ends.
func (r Remote) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	resp, err := r.renew(ctx, id)
	if refusesToken(err) || errors.Is(err, rpctypes.ErrPermissionDenied) {
		if err = r.renewLogin(ctx); err == nil {
			resp, err = r.renew(ctx, id)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case resp.TTL <= 0:
		return nil, rpctypes.ErrLeaseNotFound
	}
	return &clientv3.LeaseKeepAliveResponse{ResponseHeader: resp.GetHeader(), ID: id, TTL: resp.TTL}, nil
}

func (r Remote) renew(ctx context.Context, id clientv3.LeaseID) (*pb.LeaseKeepAliveResponse, error) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	stream, err := pb.NewLeaseClient(r.ActiveConnection()).LeaseKeepAlive(ctx)
	if err != nil {
		return nil, clientv3.ContextError(ctx, err)
	}
	// After io.EOF, Recv returns the reason.
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil && !errors.Is(err, io.EOF) {
		return nil, clientv3.ContextError(ctx, err)
	}
	resp, err := stream.Recv()
	return resp, clientv3.ContextError(ctx, err)
}

// WarnPlain logs a warning if a connection to etcd on another machine has no TLS.
func WarnPlain(l *slog.Logger, endpoints []string) {
	for _, e := range endpoints {
		host, _, err := net.SplitHostPort(AddrOfURL(e))
		if err != nil || len(e) >= 8 && e[:8] == "https://" {
			continue
		}
		if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
			continue
		}
		l.Warn("the connection to etcd has no TLS: everybody on the network path can read and change the cluster metadata. Set etcd.tls.*", "address", e)
		return
	}
}

// DialReason returns the reason inside an error of an HTTP client.
func DialReason(err error) error {
	text := err.Error()
	if i := strings.LastIndex(text, ": dial tcp "); i >= 0 {
		text = text[i+len(": dial tcp "):]
	}
	if i := strings.LastIndex(text, "connect: "); i >= 0 {
		text = text[i+len("connect: "):]
	}
	return errors.New(text)
}

// ignoreCanceled ignores the error of closing a client without a connection: the end of its own context.
func ignoreCanceled(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// SetEndpoints replaces the addresses of the members to which the client sends its requests.
func (d *Client) SetEndpoints(urls []string) { d.client.SetEndpoints(urls...) }
