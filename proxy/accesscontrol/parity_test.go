package accesscontrol_test

import (
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// The tests named Parity compare the data path with what kubectl proxy was seen to
// do, and check where kuberelay differs on purpose. They speak raw HTTP/1.1,
// because net/http would refuse, repair or hide what they are about.

func withPrefix(prefix string) func(*config.Configuration) {
	return testdaemon.EditListener(func(l *config.Listener) { l.APIPrefix = prefix })
}

func withoutFilter() func(*config.Configuration) {
	return testdaemon.EditListener(func(l *config.Listener) { l.Filter = filter.Config{Disabled: true} })
}
