package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Brokers send a proof at the beginning of their connections to other brokers: bytes that follow from a secret in the
// metadata store. So a listener without authentication can tell requests of brokers from those of clients that
// claim to be a broker. The proof is a tagged field in the header of an ApiVersions request, which Kafka ignores.

const (
	proofTag = 0x6b6c // not used by Kafka
	// proofVersion is the first version of ApiVersions whose header has tagged fields. Brokers since 2.4 support it,
	// and older ones return an error, which has no consequences.
	proofVersion = 3
	// proofMax is the longest proof that a connection keeps.
	proofMax = 64
)

// prove sends the proof of this broker. Nobody waits for the response.
func (c *ClientConn) prove(proof []byte) error {
	cl, err := c.register(keyAPIVersions, true)
	if err != nil {
		return err
	}
	if _, err := c.nc.Write(appendProof(nil, proof, cl.id, c.cfg)); err != nil {
		c.fail(err)
		return c.Err()
	}
	return nil
}

// appendProof appends an ApiVersions request with a proof.
func appendProof(dst, proof []byte, correlationID int32, cfg ClientConfig) []byte {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = proofVersion, cfg.Software[0], cfg.Software[1]
	start := len(dst)
	dst = appendHeader(dst, req, correlationID, &cfg.ClientID)
	dst[len(dst)-1] = 1 // the number of tagged fields
	dst = binary.AppendUvarint(dst, proofTag)
	dst = binary.AppendUvarint(dst, uint64(len(proof)))
	dst = append(dst, proof...)
	dst = AppendRequestBody(dst, req)
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// takeProof reads tagged fields and returns the proof among them, or nil.
func (r *reader) takeProof() (proof []byte) {
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		tag := r.uvarint()
		if value := r.span(int(r.uvarint())); tag == proofTag {
			proof = value
		}
	}
	return proof
}

// FromBroker reports whether a broker of this cluster has opened the connection and sent a proof. Kafka's brokers do
// not send one.
//
// If the proof is wrong, FromBroker closes the connection, so that the request gets no response. The sender may be a
// broker that has yet to learn of a new secret. It repeats the request on a new connection, with a new proof.
func (c *Conn) FromBroker() bool {
	if c.IsForwarded() {
		return false
	}
	if c.fromBroker.Load() {
		return true
	}
	proof := c.proof.Load()
	if proof == nil || c.srv.cfg.IsProof == nil {
		return false
	}
	if !c.srv.cfg.IsProof(*proof) {
		c.logClose("the connection claims to be from a broker, but its proof is wrong", nil, -1, 0, "")
		c.close()
		return false
	}
	c.fromBroker.Store(true)
	return true
}
