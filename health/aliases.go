package health

// This file has the released names for what is declared elsewhere. Only other programs use them.

// Observation is the outcome of a client request: Pass, Refused, Unreachable, Reset, Timeout,
// ShuttingDown or Certificate.
type Observation = ResultKind
