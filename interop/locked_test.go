//go:build interop

package interop

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// The commands in docs/guide/security.md that secure a broker work when they are copied.
func TestTheWayFromOpenToLockedWorksByCopying(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/guide/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## From open to locked")
	section, _, _ = strings.Cut(section, "\n## ")
	text := ""
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		text += block[1]
	}
	text += "kill $(jobs -p)\nwait\n"
	_, open, _ := net.SplitHostPort(testport.Address(t))
	_, locked, _ := net.SplitHostPort(testport.Address(t))
	text = strings.NewReplacer("9092", open, "9093", locked, "broker.id=1\n", "broker.id=1\nweb.listen=\n").Replace(text)
	dir := t.TempDir()
	if err := os.Symlink(testcluster.Binary(), filepath.Join(dir, "klamm")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-m", "-c", text)
	cmd.Dir, cmd.Env = dir, append(testcluster.Env(), "PATH="+dir+":"+os.Getenv("PATH"), "HOME="+dir, "KLAMM_BROKERS=127.0.0.1:"+open)
	out, err := cmd.CombinedOutput()
	_, proof, found := strings.Cut(string(out), "probably requires TLS")
	refused, read, allowed := strings.Cut(proof, "User:billing may read topic orders")
	if err != nil || !found || !allowed || !strings.Contains(refused, "needs the permission read on topic orders") || !strings.Contains(read, "\nhello\n") {
		log, _ := os.ReadFile(filepath.Join(dir, "locked", "broker.log"))
		t.Errorf("the commands end with %v and print:\n%s\nthe broker says:\n%s", err, out, log)
	}
}
