package ops

import (
	"bytes"
	"cmp"
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// withOwnRequests lets a client send klamm's own requests, and lets brokers report whether they support them.
func withOwnRequests() []kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(wire.OwnAPIKey, 0)
	// Later versions have topic ids. The client remembers their names, which a restoration can change.
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9)
	return []kgo.Opt{kgo.MaxVersions(versions), kgo.SoftwareNameAndVersion(wire.OwnSoftware, klammapi.ToolVersion)}
}

// Ask reads information from the controller that Kafka's protocol does not have. path is a path of the web API, such as
// "/deletions".
func (c *Conn) Ask(ctx context.Context, path string, into any) error {
	return c.Send(ctx, -1, &wire.OwnRequest{Path: path}, into)
}

// AskBroker is Ask for one broker.
func (c *Conn) AskBroker(ctx context.Context, broker int32, path string, into any) error {
	return c.Send(ctx, broker, &wire.OwnRequest{Path: path}, into)
}

// errNotKlamm is the cause of the error if a broker does not support klamm's own requests.
var errNotKlamm = errors.New("the broker does not support klamm's own requests")

// errFinal is the cause of a refusal that the same request would get again.
var errFinal = errors.New("the broker refuses the request")

// If the controller has just died, the client looks for the new one.
const (
	helloTimeout    = 2 * time.Second
	controllerPause = 200 * time.Millisecond
	controllerTries = 5
)

// greetController returns the controller and the requests that it supports. It retries while the cluster still names a
// controller that does not answer.
func (c *Conn) greetController(ctx context.Context) (id int32, served *kmsg.ApiVersionsResponse, err error) {
	for try := 0; ; try++ {
		cluster, failed := c.Cluster(ctx)
		if failed != nil {
			return -1, nil, cmp.Or(err, failed) // the first reason is the better one
		}
		if cluster.Controller >= 0 {
			if served, err = c.greet(ctx, cluster.Controller); err == nil {
				return cluster.Controller, served, nil
			}
			err = c.NoAnswer(fmt.Sprintf("broker %d, the controller,", cluster.Controller), err)
			c.cache.cluster.Forget()
		} else {
			err = &Error{Kind: Failed, Text: "there is no active controller",
				Next: "An election ends within seconds: try again."}
		}
		if try+1 == controllerTries || ctx.Err() != nil {
			return -1, nil, err
		}
		wait.Sleep(ctx, controllerPause)
	}
}

// NoAnswer returns the error for a request to one broker. who is the name of the broker in the message.
func (c *Conn) NoAnswer(who string, err error) error {
	if IsTimeout(err) {
		return &Error{Kind: TimedOut, Text: who + " does not answer", Next: "If it is stuck, other brokers take over its work within seconds.", Cause: err}
	}
	return c.Failed("ask "+strings.TrimSuffix(who, ","), err)
}

// greet asks a broker for the requests that it supports.
func (c *Conn) greet(ctx context.Context, broker int32) (*kmsg.ApiVersionsResponse, error) {
	return c.cache.versionsOf(broker).Get(c.cache.VersionsLife, func() (*kmsg.ApiVersionsResponse, error) {
		return c.askVersions(ctx, broker)
	})
}

func (c *Conn) askVersions(ctx context.Context, broker int32) (*kmsg.ApiVersionsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	served, err := c.Kafka.Broker(int(broker)).Request(ctx, newHello())
	if err != nil {
		return nil, err
	}
	return served.(*kmsg.ApiVersionsResponse), nil
}

// newHello returns the request for the versions that a broker supports.
func newHello() *kmsg.ApiVersionsRequest {
	hello := kmsg.NewPtrApiVersionsRequest()
	hello.ClientSoftwareName, hello.ClientSoftwareVersion = wire.OwnSoftware, klammapi.ToolVersion
	return hello
}

// Send sends one of klamm's own requests to a broker, or to the controller if broker is negative.
func (c *Conn) Send(ctx context.Context, broker int32, req *wire.OwnRequest, into any) error {
	isRead := len(req.Body) == 0
	who, answer, lost, err := c.askOnce(ctx, broker, req)
	// A controller can also die between the greeting and the request. A read may be repeated, a change may not.
	for try := 1; broker < 0 && isRead && lost && try < controllerTries && ctx.Err() == nil; try++ {
		who, answer, lost, err = c.askOnce(ctx, broker, req)
	}
	if err != nil {
		return err
	}
	return decodeOwn(answer, who, into)
}

// decodeOwn decodes the answer to one of klamm's own requests. who names the broker in messages.
func decodeOwn(answer kmsg.Response, who string, into any) error {
	r := answer.(*wire.OwnResponse)
	if r.Status == http.StatusOK {
		return decodeJSON(r.Body, into)
	}
	var refusal struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(r.Body, &refusal) != nil || refusal.Error == "" {
		refusal.Error = fmt.Sprintf("%s answered with status %d", strings.TrimSuffix(who, ","), r.Status)
	}
	if r.Status == http.StatusUnprocessableEntity {
		return &Error{Kind: Failed, Text: refusal.Error, Cause: errFinal}
	}
	kinds := map[int16]Kind{http.StatusNotFound: NotFound, http.StatusForbidden: Denied, http.StatusConflict: TimedOut}
	return &Error{Kind: kinds[r.Status], Text: refusal.Error}
}

// decodeJSON is json.Unmarshal with a shortcut for a long text without escapes, which that would scan three times.
func decodeJSON(body []byte, into any) error {
	if u, ok := into.(encoding.TextUnmarshaler); ok && len(body) >= 2 && body[0] == '"' && bytes.IndexByte(body, '\\') < 0 {
		return u.UnmarshalText(body[1 : len(body)-1])
	}
	return json.Unmarshal(body, into)
}

// AskSeed sends one of klamm's own requests to the first broker that the client was opened with. who names it in
// messages.
func (c *Conn) AskSeed(ctx context.Context, who string, req *wire.OwnRequest, into any) error {
	answer, err := c.Kafka.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return c.NoAnswer(who, err)
	}
	return decodeOwn(answer, who, into)
}

// askOnce greets a broker, or the controller if broker is negative, and sends it one request. who names the broker in
// messages. lost reports that the broker greeted back and then did not answer.
func (c *Conn) askOnce(ctx context.Context, broker int32, req *wire.OwnRequest) (who string, answer kmsg.Response, lost bool, err error) {
	who = fmt.Sprintf("broker %d", broker)
	var served *kmsg.ApiVersionsResponse
	if broker < 0 {
		if broker, served, err = c.greetController(ctx); err != nil {
			return who, nil, false, err
		}
		who = fmt.Sprintf("broker %d, the controller,", broker)
	} else if served, err = c.greet(ctx, broker); err != nil {
		return who, nil, false, c.NoAnswer(who, err)
	}
	if !slices.ContainsFunc(served.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == wire.OwnAPIKey }) {
		return who, nil, false, &Error{Kind: Failed, Text: who + " runs Apache Kafka, which does not have this information", Next: "klamm doctor shows what Kafka's protocol reports.", Cause: errNotKlamm}
	}
	if answer, err = c.Kafka.Broker(int(broker)).Request(ctx, req); err != nil {
		c.cache.versionsOf(broker).Forget()
		c.cache.cluster.Forget()
		return who, nil, true, c.NoAnswer(who, err)
	}
	return who, answer, false, nil
}

// isNotKlamm reports whether an error means that the broker does not run klamm.
func isNotKlamm(err error) bool { return errors.Is(err, errNotKlamm) }

// change asks the controller for a change for which Kafka's protocol has no request. body is sent as JSON; it may be
// nil.
func (c *Conn) change(ctx context.Context, path string, body any) error {
	text := []byte("{}")
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	var done struct{}
	return c.Send(ctx, -1, &wire.OwnRequest{Path: path, Body: text}, &done)
}

// ConsoleAddress returns the address of a console, of the broker with the lowest id that has one.
func (c *Client) ConsoleAddress(ctx context.Context) (string, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return "", err
	}
	for _, id := range cluster.Brokers {
		var at struct {
			Address string `json:"address"`
			URL     string `json:"url"`
		}
		if err = c.Conn.AskBroker(ctx, id, "/console", &at); err == nil && at.Address != "" {
			return cmp.Or(at.URL, "http://"+at.Address), nil
		}
	}
	if err != nil {
		return "", err
	}
	return "", &Error{Kind: NotFound, Text: "no broker serves the console",
		Next: "Set web.listen in a broker's configuration, remove web.console=off, and restart it."}
}

// QueryWait is the time that a broker may need for a query, such as one that reads a restore point.
const QueryWait = 30 * time.Second

// Query is Send with a body of JSON, and with the time of QueryWait.
func (c *Conn) Query(ctx context.Context, broker int32, path string, q, into any) error {
	body, err := json.Marshal(q)
	if err != nil {
		return err
	}
	return c.Send(ctx, broker, &wire.OwnRequest{Path: path, Body: body, WaitMs: int32(QueryWait.Milliseconds())}, into)
}
