// Package stubbroker imitates a controller that greets clients and names itself, and does nothing else.
package stubbroker

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
)

// Start returns the address of broker 4, the controller. It passes klamm's own requests to own, and never answers them.
// If own is nil, it does not support them, like a broker of Apache Kafka.
func Start(t *testing.T, own func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	at := l.Addr().(*net.TCPAddr)
	versions := kmsg.NewPtrApiVersionsResponse()
	versions.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 3, MaxVersion: 1}, {ApiKey: 18}}
	if own != nil {
		versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: wire.OwnAPIKey})
	}
	refusal := *versions
	refusal.ErrorCode = kerr.UnsupportedVersion.Code
	metadata := kmsg.NewPtrMetadataResponse()
	metadata.Version, metadata.ControllerID = 1, 4
	metadata.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 4, Host: at.IP.String(), Port: int32(at.Port)}}
	serve := func(conn net.Conn) {
		defer func() { _ = conn.Close() }()
		for {
			var size [4]byte
			if _, err := io.ReadFull(conn, size[:]); err != nil {
				return
			}
			request := make([]byte, binary.BigEndian.Uint32(size[:]))
			if _, err := io.ReadFull(conn, request); err != nil {
				return
			}
			answer := append([]byte(nil), request[4:8]...) // the correlation id
			key, version := binary.BigEndian.Uint16(request), binary.BigEndian.Uint16(request[2:])
			switch {
			case int16(key) == wire.OwnAPIKey:
				own(conn)
				continue
			case key == 3:
				answer = metadata.AppendTo(answer)
			case version > 0:
				answer = refusal.AppendTo(answer)
			default:
				answer = versions.AppendTo(answer)
			}
			if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...)); err != nil {
				return
			}
		}
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go serve(conn)
		}
	}()
	return l.Addr().String()
}
