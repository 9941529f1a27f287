package image

import (
	"io"
	"net"
	"os"
	"time"
)

// The processes of a container find each other by marks, which are Linux's abstract sockets. Unlike a file, such a
// socket ends with its process, and needs no folder that can be written.
const (
	brokerMark    = "broker"
	zooKeeperMark = "zookeeper"
)

// markAddress has the container's identity, because containers that share a network also share these sockets.
func markAddress(mark string) string {
	namespace, _ := os.Readlink("/proc/self/ns/mnt") // without it, there is one name for all
	return "@klamm/" + namespace + "/" + mark
}

// offer sets a mark with a text, until the listener is closed.
func offer(mark string, text func() string) (net.Listener, error) {
	l, err := net.Listen("unix", markAddress(mark))
	if err == nil {
		go answer(l, text)
	}
	return l, err
}

const markTimeout = 5 * time.Second

// answer sends a short text to each connection, and closes it.
func answer(l net.Listener, text func() string) {
	accept(l, func(conn net.Conn) {
		_ = conn.SetDeadline(time.Now().Add(markTimeout))
		_, _ = io.WriteString(conn, text()) // the reader notices a failure
	})
}

// ask returns the text of a mark, or an error if it is not set.
func ask(mark string) (string, error) {
	conn, err := net.DialTimeout("unix", markAddress(mark), markTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(markTimeout))
	text, err := io.ReadAll(conn)
	return string(text), err
}
