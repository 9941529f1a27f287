package image

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strconv"
	"time"

	"klamm/internal/config"
)

// localAddress returns the address at which a listener is reached in its container.
func localAddress(l config.Endpoint) string {
	if l.Host == "" || net.ParseIP(l.Host).IsUnspecified() {
		l.Host = "127.0.0.1"
	}
	return l.Address()
}

// hostPorts returns the address of each listener by the loopback address that it advertises, if the ports differ.
func hostPorts(c *config.Broker) map[string]string {
	bound := map[string]config.Endpoint{}
	taken := map[int]bool{}
	for _, l := range c.Listeners {
		bound[l.Name], taken[l.Port] = l, true
	}
	for _, addr := range []string{c.WebListen, c.Etcd.Listen} {
		_, text, _ := net.SplitHostPort(addr)
		port, _ := strconv.Atoi(text)
		taken[port] = true
	}
	ports := map[string]string{}
	for _, a := range c.AdvertisedListeners {
		if l := bound[a.Name]; isLoopback(a.Address()) && !taken[a.Port] && l.Port != 0 {
			if net.ParseIP(a.Host) == nil {
				a.Host = "127.0.0.1"
			}
			ports[a.Address()] = localAddress(l)
		}
	}
	return ports
}

// Forward makes addresses such as localhost:29092, which the host maps to a listener, work in the container as well.
// The broker, its console and the tools follow them like every client. The function that it returns ends this.
func Forward(c *config.Broker, log *slog.Logger) (stop func()) {
	var open []net.Listener
	for from, to := range hostPorts(c) {
		l, err := net.Listen("tcp", from)
		if err != nil { // most likely a proxy to this broker
			log.Info("the advertised address is not forwarded to its listener", "address", from, "err", err)
			continue
		}
		open = append(open, l)
		go accept(l, func(client net.Conn) { relay(client, to) })
	}
	return func() {
		for _, l := range open {
			_ = l.Close()
		}
	}
}

// accept serves each connection in a goroutine and then closes it, until the listener is closed.
func accept(l net.Listener, serve func(net.Conn)) {
	for {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // too many open files, for the moment
			time.Sleep(100 * time.Millisecond)
		default:
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}
}

func relay(client net.Conn, to string) {
	broker, err := net.Dial("tcp", to)
	if err != nil {
		return // the client sees a closed connection, as from a broker that stops
	}
	defer broker.Close()
	go func() {
		_, _ = io.Copy(broker, client)
		_ = broker.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(client, broker)
}
