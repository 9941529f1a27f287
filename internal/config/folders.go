package config

import (
	"fmt"
	"path/filepath"
	"strings"
)

// expandFolders replaces ${config.dir} and ${data.dir} in a value of a file, so that its folder works wherever it is
// copied. Both follow from the file's place alone: a tool must find the same data as the service.
func expandFolders(value, file string) (string, error) {
	if !strings.Contains(value, "${config.dir}") && !strings.Contains(value, "${data.dir}") {
		return value, nil
	}
	dir, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return "", err
	}
	if strings.ContainsAny(dir, ",}") {
		return "", fmt.Errorf("settings cannot name the folder %s, because of its comma or brace: rename it", dir)
	}
	data := filepath.Join(dir, "data")
	if name, ok := strings.CutPrefix(dir, "/etc/"); ok {
		data = filepath.Join("/var/lib", name)
	}
	return strings.NewReplacer("${config.dir}", dir, "${data.dir}", data).Replace(value), nil
}
