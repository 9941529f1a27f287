package image

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"klamm/internal/base/textfile"
	"klamm/internal/broker/topics"
)

// topicsVariable has the name and the form that the image wurstmeister/kafka made known.
const topicsVariable = "KAFKA_CREATE_TOPICS"

// parseTopics reads entries name[:partitions[:copies[:cleanup.policy]]].
func parseTopics(list, separator string) ([]topics.NewTopic, error) {
	var all []topics.NewTopic
	list = strings.Trim(list, `"'`) // files of variables keep the quotes
	separator = strings.NewReplacer(`$'\n'`, "\n", `\n`, "\n").Replace(cmp.Or(separator, ","))
	for entry := range strings.SplitSeq(strings.ReplaceAll(list, separator, "\n"), "\n") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		parts := append(strings.Split(entry, ":"), "", "", "")
		partitions, isPartitions := parseCount(parts[1], 32)
		copies, isCopies := parseCount(parts[2], 16)
		if len(parts) > 7 || parts[0] == "" || !isPartitions || !isCopies {
			return nil, fmt.Errorf("%s: %q is not of the form name:partitions:replicas:cleanup.policy, such as orders:3:1 or prices:1:1:compact", topicsVariable, entry)
		}
		t := topics.NewTopic{Name: parts[0], Partitions: int32(partitions), ReplicationFactor: int16(copies)}
		if parts[3] != "" {
			t.Settings = []topics.Setting{{Name: "cleanup.policy", Value: &parts[3]}}
		}
		all = append(all, t)
	}
	return all, nil
}

// parseCount returns -1 for the default of the broker.
func parseCount(text string, bits int) (n int64, ok bool) {
	if text == "" {
		return -1, true
	}
	n, err := strconv.ParseInt(text, 10, bits)
	return n, err == nil && n > 0
}

// readUsers returns the password in each file of a folder, by the name of the file.
func readUsers(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the users: %w", err)
	}
	users := map[string]string{}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // Kubernetes keeps the versions of a secret in such folders
			continue
		}
		file := filepath.Join(dir, e.Name())
		text, err := textfile.Read(file)
		if err != nil {
			return nil, fmt.Errorf("read the password of user %s: %w", e.Name(), err)
		}
		if users[e.Name()] = strings.TrimRight(text, "\r\n"); users[e.Name()] == "" {
			return nil, fmt.Errorf("%s is empty: write the password of user %s into it", file, e.Name())
		}
	}
	return users, nil
}
