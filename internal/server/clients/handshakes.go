package clients

import (
	"hash/fnv"
	"slices"
	"time"

	"klamm/internal/base/connlimit"
	"klamm/internal/klammapi"
)

// This file ends the symptoms of TLS handshakes. A handshake has no client id, so the client can also be a broker or
// one of klamm's tools. Those never get a row that would show that they work again.

// isOfHandshake reports whether a symptom depends on certificates.
func (s *symptom) isOfHandshake() bool {
	return s.Cause == klammapi.CertificateDistrust || s.Cause == klammapi.CertificateRefused ||
		s.Cause == klammapi.HandshakeFailed
}

// fingerprintOf returns a number that changes if a listener uses or trusts other certificates.
func fingerprintOf(all []klammapi.Certificate) uint64 {
	h := fnv.New64a()
	for _, c := range all {
		h.Write([]byte(c.Subject + c.Serial))
	}
	return h.Sum64()
}

// explainHandshake names an expired certificate of the listener, and reports whether that still has the certificates
// with which the handshake has failed.
func (g *Registry) explainHandshake(s *symptom, to *klammapi.Symptom) (lasts bool) {
	all := g.o.Certificates(s.Subject)
	for _, c := range all {
		c.Use = "listener " + s.Subject
		if c = c.At(time.Now()); c.IsRefused() {
			to.Expired = c.String()
		}
	}
	return s.certificates == fingerprintOf(all)
}

// endHandshakes ends the failed handshakes from the address of a broker that has connected to the same listener.
// klamm's tools do not end them, because a developer runs those beside the application that fails.
func (w *watch) endHandshakes() {
	row := w.g.refused.find(klammapi.ClientKey{Address: connlimit.Network(w.conn.RemoteHost())})
	if row == nil {
		return
	}
	row.mu.Lock()
	defer row.mu.Unlock()
	row.symptoms = slices.DeleteFunc(row.symptoms, func(s *symptom) bool {
		return s.isOfHandshake() && s.Subject == w.conn.Listener()
	})
}
