package admin

import (
	"cmp"
	"slices"

	"klamm/internal/klammapi"
)

const renew = "renew the certificate as in docs/guide/certificates.md; that needs no restart"

// Blaming adds an expired certificate to a problem, if it keeps the broker from the others or from the store.
func (h Health) Blaming(certificates []klammapi.Certificate) Health {
	for _, c := range certificates {
		if c.Internal && c.IsRefused() {
			return Health{Problem: c.String() + "; " + h.Problem, Next: renew}
		}
	}
	return h
}

// closedToClients returns an expired certificate if every listener for clients has one. While another listener works,
// a load balancer must keep the broker.
func (s *Server) closedToClients(certificates []klammapi.Certificate) (expired *klammapi.Certificate) {
	config := s.Config.Broker()
	for _, l := range s.Broker.Listeners {
		i := slices.IndexFunc(certificates, func(c klammapi.Certificate) bool {
			return c.Use == "listener "+l.Name && c.Role == klammapi.CertificateOwn
		})
		switch isForBrokers := l.Name == config.InterBrokerListener || l.Name == config.ControlPlaneListener; {
		case i >= 0 && certificates[i].Expired:
			expired = cmp.Or(expired, &certificates[i])
		case !isForBrokers:
			return nil
		}
	}
	return expired
}

func certificateNotes(certificates []klammapi.Certificate) (out []Note) {
	for _, c := range certificates {
		if c.Due {
			out = append(out, Note{Text: c.String()})
		}
	}
	return out
}
