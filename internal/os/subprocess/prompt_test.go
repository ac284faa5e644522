package subprocess

import "testing"

func TestWritesWaitForTheLastPrompt(t *testing.T) {
	written := 0
	write := func() { written++ }
	endFirst, endSecond := BeginPrompt(), BeginPrompt()
	for i := range maxDeferred + 1 {
		if deferred := AfterPrompt(write); deferred != (i < maxDeferred) {
			t.Errorf("write %d: deferred = %v", i, deferred)
		}
	}
	if endFirst(); written != 0 {
		t.Errorf("%d writes during a prompt", written)
	}
	if endSecond(); written != maxDeferred {
		t.Errorf("%d writes after the prompts, want %d", written, maxDeferred)
	}
	if AfterPrompt(write) {
		t.Error("a write was deferred without a prompt")
	}
}
