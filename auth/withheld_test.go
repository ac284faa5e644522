package auth

import (
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"
)

// withholding is a withheldError for one token file.
type withholding string

func (w withholding) Error() string                   { return "withheld" }
func (w withholding) Withholds(tokenFile string) bool { return tokenFile == string(w) }

func TestAWithheldKubeconfigRenewsOnlyATokenFileThatItDoesNotName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	os.WriteFile(file, []byte("first"), 0o600)
	core, logs := observer.New(zap.WarnLevel)
	var withheld error
	k, err := OpenKubeconfig(KubeconfigOptions{Log: zap.New(core), Load: func() (*rest.Config, error) {
		return &rest.Config{Host: "https://cluster.invalid", BearerTokenFile: file}, withheld
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	for _, step := range []struct {
		err           error
		written, want string
	}{
		{withholding("/another"), "renewed", "renewed"},
		{withholding(file), "foreign", "renewed"},
		{nil, "accepted", "accepted"},
	} {
		withheld = step.err
		os.WriteFile(file, []byte(step.written), 0o600)
		k.reload(t.Context(), false)
		if lease, err := k.Lease(t.Context()); err != nil || lease.Authorization().Reveal() != "Bearer "+step.want {
			t.Errorf("after %q was written: %q, %v, want %q", step.written, lease.Authorization().Reveal(), err, step.want)
		}
	}
	if logs.Len() > 0 {
		t.Errorf("warnings %+v, want none: the load has said why", logs.All())
	}
}

func TestAWithheldTokenFileStaysUnreadWhenTheKubeconfigBreaks(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	os.WriteFile(file, []byte("first"), 0o600)
	var failure error
	k, err := OpenKubeconfig(KubeconfigOptions{Load: func() (*rest.Config, error) {
		return &rest.Config{Host: "https://cluster.invalid", BearerTokenFile: file}, failure
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	for i, step := range []struct {
		err           error
		written, want string
	}{
		{withholding(file), "foreign", "first"},
		{os.ErrNotExist, "foreign", "first"},
		{withholding("another file"), "foreign", "first"}, // the other cluster's user was deleted
		{nil, "first", "first"},
		{os.ErrNotExist, "renewed", "renewed"},
	} {
		failure = step.err
		os.WriteFile(file, []byte(step.written), 0o600)
		k.reload(t.Context(), true)
		if lease, err := k.Lease(t.Context()); err != nil || lease.Authorization().Reveal() != "Bearer "+step.want {
			t.Errorf("step %d: %q, %v, want %q", i, lease.Authorization().Reveal(), err, step.want)
		}
	}
}
