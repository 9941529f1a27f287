package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"klamm/internal/base/httpclient"
	"klamm/internal/config"
	"klamm/internal/node"
)

// brokerStatus is the text of the broker's mark.
type brokerStatus struct {
	Ready     bool   // the start is complete
	Web       string // URL; "" if there is none
	Plaintext string // address of a listener without TLS and login; "" if there is none
}

// Status tells the health check about the broker of this process. A nil Status does nothing.
type Status struct {
	mark net.Listener
	now  atomic.Pointer[brokerStatus]
}

// NewStatus reports a broker that starts. It returns nil outside the image, and for a second broker in a container.
func NewStatus() *Status {
	if !Inside() {
		return nil
	}
	s := &Status{}
	s.now.Store(&brokerStatus{})
	var err error
	if s.mark, err = offer(brokerMark, s.text); err != nil {
		return nil
	}
	return s
}

func (s *Status) text() string {
	text, _ := json.Marshal(s.now.Load()) // never fails for this type
	return string(text)
}

// Ready reports that the start is complete.
func (s *Status) Ready(c *config.Broker, at node.Endpoint) {
	if s == nil {
		return
	}
	now := brokerStatus{Ready: true, Web: strings.NewReplacer("//[::]:", "//127.0.0.1:", "//0.0.0.0:", "//127.0.0.1:").Replace(at.Web)}
	for _, l := range c.Listeners {
		// The other brokers may only be reachable from here on the listener that the broker itself uses.
		if l.Protocol == "PLAINTEXT" && (now.Plaintext == "" || l.Name == c.InterBrokerListener) {
			now.Plaintext = localAddress(l)
		}
	}
	s.now.Store(&now)
}

// Close reports that there is no broker.
func (s *Status) Close() {
	if s != nil {
		_ = s.mark.Close()
	}
}

func askBroker() (s brokerStatus, err error) {
	text, err := ask(brokerMark)
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal([]byte(text), &s)
}

// OwnBroker returns the address at which the broker of this container needs no login, or "" if there is none.
func OwnBroker() string {
	if !Inside() {
		return ""
	}
	s, _ := askBroker() // a container may have none
	return s.Plaintext
}

// checkHealth returns nil if clients can work with the broker of this container, or if the container is for tools.
func checkHealth(ctx context.Context, env []string, stdout io.Writer) error {
	s, err := askBroker()
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && !op.Timeout() {
		if given := (&sources{env: env}); given.text("listeners")+given.text("advertised.listeners") != "" {
			return errors.New("the broker has not been started")
		}
		fmt.Fprintln(stdout, "this container has no broker")
		return nil
	}
	switch {
	case err != nil:
		return fmt.Errorf("the broker does not answer: %w", err)
	case !s.Ready:
		return errors.New("the broker is starting; its log shows what it waits for")
	case s.Web == "":
		fmt.Fprintln(stdout, "started")
		return nil
	}
	text, err := get(ctx, httpclient.Direct(nil), s.Web+"/readyz", "")
	fmt.Fprintf(stdout, "%s", text)
	return err
}

// get returns the body of an answer with status 200. The transport has no proxy.
func get(ctx context.Context, transport *http.Transport, url, token string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	defer transport.CloseIdleConnections()
	answer, err := (&http.Client{Transport: transport, Timeout: 2 * markTimeout}).Do(req)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, 8<<20))
	if err == nil && answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", answer.Status, strings.TrimSpace(string(body)))
	}
	return body, err
}
