package wire

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/klammapi"
)

// KeyOwn is the Request.Key of klamm's own requests, whose key in the protocol is klammapi.Key. It follows Kafka's
// keys, so that tables indexed by key can include it.
const KeyOwn int16 = kmsg.MaxKey + 1

// KeyCount is the length of tables that are indexed by Request.Key.
const KeyCount = int(KeyOwn) + 1

// ownRequestMax bounds the bytes of one of klamm's own requests from a client.
const ownRequestMax = 64 << 10

// ServeOwn enables klamm's own requests. The server's Handler receives them with the key KeyOwn.
func (t *APITable) ServeOwn() { t.own = true }

// tableKey returns the key of an API in tables.
func tableKey(key int16) int16 {
	if key == klammapi.Key {
		return KeyOwn
	}
	return key
}

// dispatchOwn decodes one of klamm's own requests and passes it to the handler. It owns the frame.
func (c *Conn) dispatchOwn(h header, frame *buffer, received time.Time) error {
	size := len(frame.b)
	msg := &klammapi.Request{}
	body, err := parseHeaderRest(&h, frame.b, false)
	switch {
	case err != nil:
	case h.version != 0:
		err = fmt.Errorf("version %d is not served", h.version)
	case len(body) > ownRequestMax && !c.FromBroker(): // those of a merge carry records
		err = fmt.Errorf("%w: %d bytes, more than %d", ErrMalformed, len(body), ownRequestMax)
	default:
		err = msg.ReadFrom(append([]byte(nil), body...))
	}
	frame.release()
	if err != nil {
		return &violation{reason: "malformed request", err: err, key: h.key, version: h.version, clientID: h.clientID}
	}
	r := &Request{Key: KeyOwn, CorrelationID: h.correlationID, ClientID: h.clientID, Msg: msg, Size: size, cost: size,
		account: c.memory(), Conn: c, Received: received}
	c.count(r)
	c.enqueue(r)
	c.handle(r)
	return nil
}
