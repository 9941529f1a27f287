package wire

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// KeyOwn is the Request.Key of klamm's own requests, whose key in the protocol is OwnAPIKey. It follows Kafka's
// keys, so that tables indexed by key can include it.
const KeyOwn int16 = kmsg.MaxKey + 1

// KeyCount is the length of tables that are indexed by Request.Key.
const KeyCount = int(KeyOwn) + 1

// ServeOwn enables klamm's own requests. The server's Handler receives them with the key KeyOwn.
func (t *APITable) ServeOwn() { t.own = true }

// tableKey returns the key of an API in tables.
func tableKey(key int16) int16 {
	if key == OwnAPIKey {
		return KeyOwn
	}
	return key
}

// dispatchOwn decodes one of klamm's own requests and passes it to the handler. It owns the frame. The limit for the
// body depends on the path, so the handler checks it, and can name it in a response.
func (c *Conn) dispatchOwn(h header, frame *buffer, received time.Time) error {
	r, err := c.decodeOwn(h, frame)
	frame.release()
	if err != nil {
		return err
	}
	r.Conn, r.Received = c, received
	c.count(r)
	c.enqueue(r)
	c.handle(r)
	return nil
}

// decodeOwn returns a request with a copy of the body, whose memory is reserved until the response.
func (c *Conn) decodeOwn(h header, frame *buffer) (*Request, error) {
	msg := &OwnRequest{}
	body, err := parseHeaderRest(&h, frame.b, false)
	switch {
	case err != nil:
	case h.version != 0:
		err = fmt.Errorf("version %d is not served", h.version)
	default:
		err = msg.ReadFrom(body)
	}
	if err != nil {
		return nil, &violation{reason: "malformed request", err: err, key: h.key, version: h.version, clientID: h.clientID}
	}
	r := &Request{Key: KeyOwn, CorrelationID: h.correlationID, ClientID: h.clientID, Msg: msg, Size: len(frame.b),
		cost: len(frame.b), account: c.memory()}
	switch {
	case len(body) <= ownFrameBytes: // the tools must reach a broker whose memory is used up
	case c.FromBroker(): // a merge must go on with any batch that a log has
		r.counted = int64(len(body))
		r.account.Add(r.counted)
	default:
		if err := c.awaitMemory(r.account, len(body), frame.counted); err != nil {
			return nil, err
		}
		r.counted = int64(len(body))
	}
	msg.Body = bytes.Clone(msg.Body)
	return r, nil
}
