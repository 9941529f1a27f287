package manual

import "testing"

func TestShownOutputMayOnlyDifferInFigures(t *testing.T) {
	e := Example{Shown: []string{"Deleted thEn8qVlSjex1oyq-zzrLQ with 2 groups, 5 s ago.", "...", "on kafka1  3.5 MB"}}
	for output, missing := range map[string]string{
		"Deleted 0nv73pwESBOBDDIJYCX8mA with 1 group,\n1 min 5 s ago.\nmore\non kafka1 20 B\n": "",
		"Purged 0nv73pwESBOBDDIJYCX8mA with 2 groups, 5 s ago.\non kafka1 20 B\n":              e.Shown[0],
		"Deleted 0nv73pwESBOBDDIJYCX8mA with 2 groups, 5 s ago.\non kafka2 20 B\n":             e.Shown[2],
		"on kafka1 20 B\nDeleted 0nv73pwESBOBDDIJYCX8mA with 2 groups, 5 s ago.\n":             e.Shown[2],
	} {
		if got := e.Missing(output); got != missing {
			t.Errorf("%q lacks %q, want %q", output, got, missing)
		}
	}
}
