package steering

// Move says that a client has left a server that failed its request, for one that served it.
type Move struct {
	Client   string // empty if the listener does not tell clients apart
	From, To string
	Kind     string
	Code     int
	Message  string
}
