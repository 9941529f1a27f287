package arch

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Nearly every user has edited /etc/klamm/server.properties. If the package's copy changes too, even in a comment, dpkg
// asks which one to keep. An unattended upgrade then fails, and a wrong answer replaces broker.id and log.dirs.
func TestThePackagesSettingsStayAsReleased(t *testing.T) {
	const released = "aef9bb45daff51c2821d1dc21cf63f64056a40ab85871b43a17784d368be2d28" // SHA-256, since 0.4.0
	file, err := os.ReadFile(filepath.Join(root, "packaging", "server.properties"))
	if err != nil {
		t.Fatal(err)
	}
	if fmt.Sprintf("%x", sha256.Sum256(file)) != released {
		t.Error("packaging/server.properties has changed, so dpkg would stop each upgrade with a question. " +
			"Take the change back, and describe a new setting in the manual")
	}
}
