package subprocess

import "sync"

// maxDeferred bounds the writes that wait for a prompt to end.
const maxDeferred = 256

// prompts tracks the subprocesses that may be prompting on this process's terminal.
var prompts struct {
	mu       sync.Mutex // guards what follows
	open     int
	deferred []func()
}

// BeginPrompt announces that a subprocess may prompt on the terminal. Call end once it has exited.
func BeginPrompt() (end func()) {
	prompts.mu.Lock()
	defer prompts.mu.Unlock()
	prompts.open++
	return endPrompt
}

func endPrompt() {
	var due []func()
	prompts.mu.Lock()
	prompts.open--
	if prompts.open == 0 {
		due = prompts.deferred
		prompts.deferred = nil
	}
	prompts.mu.Unlock()
	for _, write := range due {
		write()
	}
}

// AfterPrompt defers a write to the terminal until all prompts have ended. It returns false if there is
// no prompt, or too many writes are waiting. The caller then writes at once.
func AfterPrompt(write func()) bool {
	prompts.mu.Lock()
	defer prompts.mu.Unlock()
	if prompts.open == 0 || len(prompts.deferred) == maxDeferred {
		return false
	}
	prompts.deferred = append(prompts.deferred, write)
	return true
}
