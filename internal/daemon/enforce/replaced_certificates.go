package enforce

// ServeReplaced ends the refusal of the certificates in [Options].Replaced.
func (e *Enforcer) ServeReplaced() {
	if a := e.o.Access.Load(); a == nil || len(a.Replaced) == 0 {
		return
	}
	e.deciding.Lock()
	defer e.deciding.Unlock()
	e.replaced = nil
	e.publish(new(*e.o.Access.Load()))
}
