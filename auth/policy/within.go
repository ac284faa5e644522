package policy

import "strings"

// compileWithin compiles the policies of [Config.Within].
func (k *compiler) compileWithin(c Config) (within []*Policy) {
	for _, outer := range c.Within {
		compiled, err := Compile(outer)
		if err != nil {
			k.problems = append(k.problems, err)
		}
		within = append(within, compiled)
	}
	return within
}

// Flags returns the flags from which the policy and those of [Config.Within] were made, separated
// by spaces. It is empty for a policy of a configuration file.
func (p *Policy) Flags() string {
	if p == nil {
		return ""
	}
	flags := []string{p.flag}
	for _, outer := range p.within {
		flags = append(flags, outer.Flags())
	}
	return strings.TrimSpace(strings.Join(flags, " "))
}
