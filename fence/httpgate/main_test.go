package httpgate_test

import (
	"testing"

	"example.com/redlock/internal/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}
