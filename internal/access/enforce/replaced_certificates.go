package enforce

// ServeReplaced ends the refusal of the certificates in [Options].Replaced.
func (e *Enforcer) ServeReplaced() {
	e.deciding.Lock()
	defer e.deciding.Unlock()
	e.replaced = nil
	e.publish(new(*e.o.Access.Load()), false, e.caller)
}

// RefusesReplaced reports whether any certificate in [Options].Replaced is still refused.
func (e *Enforcer) RefusesReplaced() bool {
	a := e.o.Access.Load()
	return a != nil && len(a.Replaced) > 0
}
