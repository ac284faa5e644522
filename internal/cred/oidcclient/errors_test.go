package oidcclient

import (
	"crypto/x509"
	"fmt"
	"io"
	"testing"
)

func TestCauseDependsOnTheTypeAndNotOnTheMessage(t *testing.T) {
	marked := fmt.Errorf("discovery: %w", WrongURL(io.EOF))
	if Cause(marked) != CauseURL || marked.Error() != "discovery: EOF" {
		t.Errorf("%q has the cause %q, want %q", marked, Cause(marked), CauseURL)
	}
	if got := Cause(io.EOF); got != "" {
		t.Errorf("an unmarked error has the cause %q", got)
	}
}

func TestARewordedErrorKeepsItsCause(t *testing.T) {
	err := Reworded(x509.UnknownAuthorityError{}, "the issuer is not trusted")
	if got := err.Error(); got != "the issuer is not trusted" {
		t.Errorf("the message is %q", got)
	}
	if got := Cause(err); got != CauseCertificate {
		t.Errorf("the cause is %q, want %q", got, CauseCertificate)
	}
}
