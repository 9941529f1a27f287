package clients

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/sasl"
)

// This file tells why a connection has ended at TLS or SASL.

// Refused implements wire.Observer.
func (w *watch) Refused(err error) {
	mechanisms := strings.Join(w.conn.Mechanisms(), ", ")
	credentials, isOfCredentials := errors.AsType[*sasl.CredentialError](err)
	switch {
	case errors.Is(err, wire.ErrUnexpectedTLS):
		w.refuseProtocol(klammapi.UsesTLS, "")
	case errors.Is(err, wire.ErrNoTLS):
		w.refuseProtocol(klammapi.LacksTLS, "")
	case errors.Is(err, wire.ErrNoSASL):
		w.refuseProtocol(klammapi.LacksSASL, mechanisms)
	case errors.Is(err, wire.ErrHandshake):
		if cause, detail := causeOfHandshake(err); cause != "" {
			w.refuseProtocol(cause, detail)
		}
	case errors.Is(err, wire.ErrMechanism):
		w.refuseLogin("", klammapi.WrongMechanism, err.Error(), mechanisms)
	case !isOfCredentials:
		w.refuseLogin("", klammapi.LoginRefused, err.Error(), "")
	case credentials.IsOther:
		w.refuseLogin("", klammapi.LoginRefused, credentials.Err.Error(), "")
	case credentials.Has != "":
		detail := "the user has no password for " + credentials.Mechanism
		w.refuseLogin(credentials.User, klammapi.WrongMechanism, detail, credentials.Has)
	case credentials.Exists:
		w.refuseLogin(credentials.User, klammapi.WrongPassword, "", credentials.Mechanism)
	default: // people type passwords in place of the name, so nothing keeps it
		w.refuseLogin("", klammapi.UnknownUser, "", credentials.Mechanism)
	}
}

func (w *watch) refuseProtocol(cause klammapi.Cause, detail string) {
	key := klammapi.SymptomKey{Kind: klammapi.WrongProtocol, Cause: cause}
	w.refuse("", occurrence{SymptomKey: key, detail: detail, wanted: w.conn.SecurityProtocol(),
		certificates: fingerprintOf(w.g.o.Certificates(w.conn.Listener()))})
}

func (w *watch) refuseLogin(user string, cause klammapi.Cause, detail, wanted string) {
	key := klammapi.SymptomKey{Kind: klammapi.LoginFailed, Cause: cause}
	w.refuse(user, occurrence{SymptomKey: key, detail: detail, wanted: wanted})
}

// causeOfHandshake returns "" if the connection has only broken, as when a client stops or probes the port. Most errors
// of package tls have no type.
func causeOfHandshake(err error) (cause klammapi.Cause, detail string) {
	text := strings.TrimPrefix(err.Error(), wire.ErrHandshake.Error()+"\n")
	op, isOfSocket := errors.AsType[*net.OpError](err)
	_, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case isOfSocket && op.Op == "remote error" && strings.Contains(text, "certificate"):
		return klammapi.CertificateDistrust, text
	case isOfSocket && op.Op == "local error" && strings.Contains(text, "bad record MAC"):
		// With TLS 1.3, OpenSSL sends its alert about a certificate unencrypted, and package tls tries to decrypt it.
		return klammapi.CertificateDistrust, "it ends the handshake as OpenSSL does in that case"
	case isUnverified, strings.Contains(text, "certificate"):
		return klammapi.CertificateRefused, text
	case strings.Contains(text, "tls: "):
		return klammapi.HandshakeFailed, text
	}
	return "", ""
}
