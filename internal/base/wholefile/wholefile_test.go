package wholefile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAFileIsReplacedWholeOrNotAtAll(t *testing.T) {
	dir := t.TempDir()
	path, errFailed := filepath.Join(dir, "f"), errors.New("failed")
	content := func() string {
		data, _ := os.ReadFile(path) // "" while there is no file
		return string(data)
	}
	for _, step := range []struct {
		text, want string
		err        error
	}{{"a", "", errFailed}, {"b", "b", nil}, {"c", "b", errFailed}, {"d", "d", nil}} {
		before := content()
		err := Write(path, func(f *os.File) error {
			if _, err := f.WriteString(step.text); err != nil || content() != before {
				t.Errorf("while %q is written, the file has %q: %v", step.text, content(), err)
			}
			return step.err
		})
		entries, _ := os.ReadDir(dir)
		if err != step.err || content() != step.want || len(entries) != len(step.want) {
			t.Errorf("after %q: %v, the file has %q, and the directory %v", step.text, err, content(), entries)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read the file: %v, %v", info, err)
	}
}
