package metrics

import "klamm/internal/klammapi"

// Certificates covers the certificates that the broker depends on.
func Certificates(list func() []klammapi.Certificate) Source {
	return func(e emitter) {
		for _, c := range list() {
			labels := []string{"use", c.Use, "role", c.Role, "subject", c.Subject, "serial", c.Serial}
			e.gauge("klamm_certificate_expiry_timestamp_seconds", "end of the certificate",
				float64(c.NotAfter.Unix()), labels...)
			e.gauge("klamm_certificate_due_timestamp_seconds", "time from which the certificate should be renewed",
				float64(c.DueAt().Unix()), labels...)
		}
	}
}
