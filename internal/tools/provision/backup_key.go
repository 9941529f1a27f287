package provision

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// BackupKeyFile encrypts the backup, once the operator sets bucket.url. Only the first run makes it, and no run
// replaces it: with another key, the cluster could not read its backup.
const BackupKeyFile = "backup.key"

const backupKeyLine = "\n# The backup is encrypted once you set bucket.url. Nobody can restore it without this key.\n" +
	"bucket.key.file=${config.dir}/" + BackupKeyFile + "\n"

func (p *Plan) addBackupKey() {
	key := make([]byte, 32)
	rand.Read(key)
	p.backupKey = fmt.Appendf(nil, "%x\n", key)
	p.add(BackupKeyFile, p.backupKey, secret)
}

// giveBackupKey plans the key of a new host. The files of the other hosts come first, because the operator may have
// changed the key there.
func (p *Plan) giveBackupKey(host string, in inheritance) {
	target := filepath.Join(folderOf(host), BackupKeyFile)
	if _, isEdited := in.shared["bucket.key.file"]; !p.state.HasBackupKey || isEdited || exists(p.path(target)) {
		return
	}
	hasKey := func(other string) bool { return exists(p.path(folderOf(other), BackupKeyFile)) }
	if slices.ContainsFunc(in.from, hasKey) {
		if p.copyShared("${config.dir}/"+BackupKeyFile, in.from, host) {
			return
		}
	} else if p.IsNew {
		p.add(target, p.backupKey, secret)
		return
	} else if key, err := os.ReadFile(p.path(BackupKeyFile)); err == nil {
		p.add(target, key, secret)
		return
	}
	p.warn("%s also needs the %s that the other brokers use, which is missing here or differs between them", host, BackupKeyFile)
}
