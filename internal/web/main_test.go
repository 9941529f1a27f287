package web_test

import (
	"testing"

	"klamm/internal/testkit/testbroker"
)

func TestMain(m *testing.M) { testbroker.Main(m) }
