//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
)

// isProfiled reports whether the cluster serves Go's profiles.
func (c *cluster) isProfiled() bool { return c.opts.profile != "" && c.name == klamm.name }

func (c *cluster) webAddress(b *broker) string {
	return fmt.Sprint(loopback, ":", c.port+webPort+int(b.id))
}

// profile begins a CPU profile of the first broker, if this turn needs one. The result ends it and writes its file.
func (c *cluster) profile() (end func() error) {
	if !c.isProfiled() || c.turnName == "" {
		return func() error { return nil }
	}
	conn, err := net.Dial("tcp", c.webAddress(c.brokers[0]))
	if err == nil {
		_, err = fmt.Fprintf(conn, "GET /debug/pprof/profile?seconds=%.0f HTTP/1.0\r\nHost: %s\r\n\r\n",
			turnTimeout.Seconds(), conn.RemoteAddr())
	}
	return func() error {
		if err != nil {
			return err
		}
		defer conn.Close()
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil { // the server then ends the profile, and sends it
			return err
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			return errors.Join(err, fmt.Errorf("%s: %.200q", resp.Status, body))
		}
		return os.WriteFile(filepath.Join(c.opts.profile, c.turnName+".pprof"), body, 0o644)
	}
}
