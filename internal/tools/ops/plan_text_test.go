package ops

import "testing"

func TestAPlanMustNotLoseItsMeaning(t *testing.T) {
	for entry, valid := range map[string]bool{`"partition":0`: true, `"partition":0,"log_dirs":["any"]`: true, `"partiton":3`: false,
		`"partition":0,"replicas":[null]`: false, `"partition":0,"log_dirs":["/a"]`: false} {
		if _, err := ParsePlan("", []byte(`{"partitions":[{"topic":"t","replicas":[1],`+entry+`}]}`)); (err == nil) != valid {
			t.Errorf("%s: %v", entry, err)
		}
	}
}
