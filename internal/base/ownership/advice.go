package ownership

import (
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"klamm/internal/base/shell"
)

// Advice names another user's file that keeps this process from using a directory, and the command that repairs it.
// It returns "" if there is none.
func Advice(dir string) (advice string) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return ""
	}
	me := userName(os.Geteuid())
	if parent, _ := nearest(dir); parent != dir {
		if advice = obstacle(parent); advice != "" {
			advice += fmt.Sprintf(" Mount the disk of %s, or create it: %s", dir,
				shell.Command("sudo install -d -m 700 -o", me, dir))
		}
		return advice
	}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error {
		if name == "lost+found" {
			return fs.SkipDir
		}
		if advice = obstacle(filepath.Join(dir, name)); advice != "" {
			advice += " If that is the right user, run: " + shell.Command("sudo chown -RH", me, dir)
			return fs.SkipAll
		}
		return nil
	})
	return advice
}

// obstacle describes a file of another user that this process cannot write.
func obstacle(path string) string {
	info, err := os.Stat(path)
	if err != nil || int(stat(info).Uid) == os.Geteuid() || unix.Access(path, unix.R_OK|unix.W_OK) == nil {
		return ""
	}
	return fmt.Sprintf("%s belongs to %s, but the broker runs as %s.",
		path, userName(int(stat(info).Uid)), userName(os.Geteuid()))
}

func userName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
