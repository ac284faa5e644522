package message

// AdviceError is an error that also says what to do.
type AdviceError struct {
	Problem string
	Advice  string // may be empty
}

// Error returns "PROBLEM; ADVICE".
func (e *AdviceError) Error() string {
	if e.Advice == "" {
		return e.Problem
	}
	return e.Problem + "; " + e.Advice
}
