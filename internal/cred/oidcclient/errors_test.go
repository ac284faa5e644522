package oidcclient

import (
	"fmt"
	"io"
	"testing"
)

func TestCauseDependsOnTheTypeAndNotOnTheMessage(t *testing.T) {
	marked := fmt.Errorf("discovery: %w", WrongURL(io.EOF))
	if Cause(marked) != CauseURL || marked.Error() != "discovery: EOF" {
		t.Errorf("%q has the cause %q, want %q", marked, Cause(marked), CauseURL)
	}
	if got := Cause(io.EOF); got != "" {
		t.Errorf("an unmarked error has the cause %q", got)
	}
}
