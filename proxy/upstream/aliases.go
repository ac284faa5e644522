package upstream

// This file has the released names for what is declared elsewhere. Only other programs use them.

import "github.com/kuberelay/kuberelay/internal/net/silence"

// Silence tracks whether an overdue read waits for a slow server or on a dead connection.
type Silence = silence.Reads
