package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"
)

const (
	// kdcTimeout limits the wait for a connection to one KDC, and then the wait for its answer.
	kdcTimeout = 5 * time.Second
	// maxAnswer limits an answer over TCP. Its length is not authenticated.
	maxAnswer = 1 << 20
)

// sendToKDC tries the KDCs of a realm until one answers (RFC 4120, section 7.2).
func sendToKDC(realms *config.Config, realm string, request []byte) ([]byte, error) {
	var failures []string
	for _, network := range networksFor(len(request), realms.LibDefaults.UDPPreferenceLimit) {
		_, addrs, err := realms.GetKDCs(realm, network == "tcp")
		if err != nil {
			failures = append(failures, err.Error())
		}
		for _, rank := range slices.Sorted(maps.Keys(addrs)) {
			answer, err := roundTrip(network, addrs[rank], request)
			if err != nil {
				failures = append(failures, fmt.Sprintf("%s over %s: %v", addrs[rank], network, err))
				continue
			}
			if network == "tcp" || !isTooBigForUDP(answer) {
				return answer, nil
			}
			break
		}
	}
	return nil, fmt.Errorf("no KDC of realm %q answers (%s): check krb5.conf", realm, strings.Join(slices.Compact(failures), "; "))
}

// networksFor returns the networks to try for a request of a size. A udp_preference_limit of 1 turns UDP off.
func networksFor(size, udpLimit int) []string {
	switch {
	case udpLimit == 1:
		return []string{"tcp"}
	case size > udpLimit:
		return []string{"tcp", "udp"}
	}
	return []string{"udp", "tcp"}
}

func isTooBigForUDP(answer []byte) bool {
	var refusal messages.KRBError
	return refusal.Unmarshal(answer) == nil && refusal.ErrorCode == errorcode.KRB_ERR_RESPONSE_TOO_BIG
}

func roundTrip(network, addr string, request []byte) ([]byte, error) {
	conn, err := net.DialTimeout(network, addr, kdcTimeout)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(kdcTimeout)); err != nil {
		return nil, err
	}
	read := readDatagram
	if network == "tcp" {
		read, request = readFramed, append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	answer, err := read(conn)
	if err == nil && len(answer) == 0 {
		err = errors.New("the answer is empty")
	}
	return answer, err
}

func readDatagram(r io.Reader) ([]byte, error) {
	answer := make([]byte, math.MaxUint16)
	n, err := r.Read(answer)
	return slices.Clone(answer[:n]), err // a ticket keeps parts of its answer
}

// readFramed reads a length and that many bytes.
func readFramed(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxAnswer {
		return nil, fmt.Errorf("the answer claims %d bytes, so this is probably not a KDC", size)
	}
	answer, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(answer) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return answer, err
}
