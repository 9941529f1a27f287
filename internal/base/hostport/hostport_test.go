package hostport

import "testing"

func TestThePortFollowsTheLastColon(t *testing.T) {
	for text, want := range map[string]string{
		"fd00::7:9092":             "[fd00::7]:9092",
		":::9092":                  "[::]:9092",
		"fe80::1%eth0:9092":        "[fe80::1%eth0]:9092",
		"::ffff:10.0.0.1:9092":     "[::ffff:10.0.0.1]:9092",
		"PLAINTEXT://fd00::7:9092": "[fd00::7]:9092",
		"SSL://kafka:9093":         "kafka:9093",
		"[fd00::7]:9092":           "[fd00::7]:9092",
		"10.0.0.1:9092":            "10.0.0.1:9092",
		"fd00::7":                  "fd00::7",
		"kafka:9092:9092":          "kafka:9092:9092",
		"kafka":                    "kafka",
	} {
		if got := Server(text); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

func TestAllSpellingsOfAnAddressAreEqual(t *testing.T) {
	for text, want := range map[string]string{
		"0:0:0:0:0:0:0:1": "::1", "[FD00::07]": "fd00::7", "fe80::1%eth0": "fe80::1", "::ffff:10.0.0.1": "10.0.0.1",
	} {
		if got, ok := IP(text); !ok || got.String() != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
	if _, ok := IP("localhost"); ok {
		t.Error("a name is an address")
	}
}
