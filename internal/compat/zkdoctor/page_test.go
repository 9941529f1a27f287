package zkdoctor

import (
	"strings"
	"testing"
)

func TestAResetAtTheEndOfAParagraphIsNotFolded(t *testing.T) {
	const command = "klamm group reset-offsets 'two  spaces' --topic orders:3 --to-offset 105 --live"
	p := page{columns: 60}
	if p.paragraph("why:  ", "Fix the consumer, or skip the record: "+command); !strings.Contains(p.String(), command) {
		t.Error(p.String())
	}
}
