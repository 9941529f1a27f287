package provision

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// filesOfCluster are the settings whose files do not depend on the host, unlike a certificate.
var filesOfCluster = []string{"bucket.credentials", "bucket.key.file"}

// inheritFiles gives a new host the backup's keys, and warns of other things that its inherited settings need. The
// warning names no values, which may be passwords.
func (p *Plan) inheritFiles(host string, in inheritance) {
	var left []string
	for _, key := range slices.Sorted(maps.Keys(in.shared)) {
		if in.shared[key] == nil {
			continue
		}
		value := strings.TrimSpace(*in.shared[key])
		if slices.Contains(filesOfCluster, key) && p.copyShared(value, in.from, host) {
			continue
		}
		if strings.Contains(value, "${") || strings.HasPrefix(value, "/") || strings.HasPrefix(value, "file:") {
			left = append(left, key)
		}
	}
	if len(left) > 0 {
		p.warn("%s also needs the files, folders or variables that these settings name: %s", host, strings.Join(left, ", "))
	}
}

// copyShared plans a copy of the file that a setting names, if it is equal in the folders of some hosts.
func (p *Plan) copyShared(setting string, from []string, to string) (isCopied bool) {
	name := strings.TrimPrefix(strings.TrimPrefix(setting, "${config.dir}/"), "/etc/klamm/")
	target := filepath.Join(folderOf(to), name)
	if name == setting || !filepath.IsLocal(name) || exists(p.path(target)) {
		return false
	}
	var data []byte
	for i, host := range from {
		own, err := os.ReadFile(p.path(folderOf(host), name))
		if err != nil || i > 0 && !bytes.Equal(own, data) {
			return false
		}
		data = own
	}
	p.add(target, data, secret)
	return true
}
