//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"klamm/internal/protocol/record"
)

// The system "limit" shows what the machine can do. Its server moves the bytes of records between a file and a socket,
// and does only what no broker can leave out. Each connection begins with a limitOrder.

// A limitOrder says what all requests of a connection ask for.
type limitOrder struct {
	Job limitJob
	// Bytes is the size of each response of readJob, and of each batch or message of the other jobs.
	Bytes int32
	// A request of appendJob has Batches with the Codec.
	Batches int32
	Codec   record.Codec
	Copies  int32 // of each append: one for each replica
}

type limitJob int8

const (
	readJob    limitJob = iota // sends stored bytes, by sendfile or by Go's TLS
	appendJob                  // see limit_produce.go
	publishJob                 // see limit_messages.go
	pollJob
)

// The limit reads limitFile, and appends to limitLog.
const limitFile, limitLog = storedTopic + "-0/records.log", "appended.log"

func (c *cluster) startLimit(ctx context.Context) error {
	b := &broker{id: 1, addr: fmt.Sprint(loopback, ":", c.port+1), dir: c.dir, data: c.dir}
	b.command = withRole("limit", c.dir, fmt.Sprint(c.port+1), filepath.Join(c.opts.dir, keyFile))
	c.brokers = []*broker{b}
	return launch(ctx, b)
}

func serveLimit(dir, firstPort, key string) error {
	log, err := openSyncedLog(filepath.Join(dir, limitLog))
	if err != nil {
		return err
	}
	cert, err := tls.LoadX509KeyPair(key, key)
	if err != nil {
		return err
	}
	port, _ := strconv.Atoi(firstPort)
	secure, err := tls.Listen("tcp", fmt.Sprint(":", port+securePort), &tls.Config{Certificates: []tls.Certificate{cert}})
	if err != nil {
		return err
	}
	plain, err := net.Listen("tcp", fmt.Sprint(":", port+plainPort))
	if err != nil {
		return err
	}
	failed, server := make(chan error), &limitServer{dir: dir, log: log}
	go func() { failed <- log.confirmAfter(log.sync) }()
	for _, l := range []net.Listener{plain, secure} {
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					failed <- err
					return
				}
				go func() { fmt.Println(server.serve(conn), conn.Close()) }()
			}
		}()
	}
	return <-failed
}

// writeLimitFile writes batch by batch like a broker, because that decides the size of the pages in the cache.
func writeLimitFile(path string) error {
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	batch := bytes.Join(kibEvents(), nil)[:batchBytes-kib/2]
	for size := 0; size < storedRecords*kib && err == nil; size += len(batch) {
		_, err = f.Write(batch)
	}
	return err
}

type limitServer struct {
	dir   string
	log   *syncedLog
	topic plainTopic
}

// serve returns when the client has closed the connection.
func (s *limitServer) serve(conn net.Conn) error {
	in := bufio.NewReader(conn)
	var order limitOrder
	if err := binary.Read(in, binary.BigEndian, &order); err != nil {
		return err
	}
	// After a failed write, the next read fails, too.
	a := &appender{log: s.log, copies: order.Copies, confirm: func(n int) { _, _ = conn.Write(make([]byte, n)) }}
	switch order.Job {
	case appendJob:
		return serveAppends(in, a, order)
	case publishJob:
		return s.topic.servePublisher(in, a, order)
	case pollJob:
		return s.topic.servePolls(conn, in)
	}
	return serveReads(conn, in, filepath.Join(s.dir, limitFile), order)
}

func serveReads(conn net.Conn, in *bufio.Reader, path string, order limitOrder) error {
	stored, err := os.Open(path)
	if err != nil {
		return err
	}
	defer stored.Close()
	for buf := make([]byte, 256<<10); ; {
		if _, err := in.ReadByte(); err != nil {
			return err
		}
		if _, err := io.CopyBuffer(conn, io.LimitReader(stored, int64(order.Bytes)), buf); err != nil {
			return err
		}
	}
}

// oneByte is a request or a response without content.
var oneByte = []byte{0}

// dialLimit opens a connection to the limit, which the end of ctx closes. moved counts its bytes.
func (c *cluster) dialLimit(ctx context.Context, r route, moved *atomic.Int64, order limitOrder) (net.Conn, error) {
	conn, err := c.dialer(r, moved)(ctx, "tcp", c.seed(r))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	order.Copies = int32(c.layout.brokers)
	return conn, binary.Write(conn, binary.BigEndian, order)
}

// exchange sends a request, and reads a response of the size of the buffer.
func exchange(conn net.Conn, request, response []byte) error {
	if _, err := conn.Write(request); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, response)
	return err
}

// transfer reads from the limit in responses of n bytes. It counts bytes.
func (c *cluster) transfer(ctx context.Context, r route, n int32) (usage, error) {
	var moved atomic.Int64
	return c.during(ctx, r, moved.Load, func(ctx context.Context) error {
		conn, err := c.dialLimit(ctx, r, &moved, limitOrder{Job: readJob, Bytes: n})
		response := make([]byte, n)
		for left := storedRecords * kib / n; left > 0 && err == nil; left-- {
			err = exchange(conn, oneByte, response)
		}
		return err
	})
}
