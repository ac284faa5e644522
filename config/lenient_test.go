package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyTheFilesOfCredentialsAreLoadedLeniently(t *testing.T) {
	for name, c := range map[string]struct{ before, after, want string }{
		"nothing else is wrong":     {},
		"a cluster's kubeconfig":    {"prod.kubeconfig", "none", "clusters[0].kubeconfig.path"},
		"a relative path":           {"tokenFile: /", "tokenFile: ", "want an absolute path"},
		"a synonym of a field":      {"servers:", "upstreams:", "did you mean servers?"},
		"a path in place of fields": {"clusters:\n", "clusters:\n- {name: x, kubeconfig: /x}\n", "for example, {path: …}"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, file := installed(t, replace(t, c.before, c.after))
			write(t, dir+"prod.token", "")
			if _, err := Load(file); err == nil {
				t.Error("Load accepts an empty token file")
			}
			cfg, err := LoadLenient(file)
			if c.want != "" {
				if cfg != nil || !strings.Contains(fmt.Sprint(err), c.want) {
					t.Errorf("%v, want %q", err, c.want)
				}
			} else if err != nil || len(cfg.UnusableCredentials) != 1 {
				t.Errorf("%+v, %v, want one unusable credential", cfg, err)
			}
		})
	}
}

func TestTheProblemThatBlocksALenientLoadComesFirst(t *testing.T) {
	dir, file := installed(t, replace(t, "clients:\n", "clients:\n- {name: x, match: [{uid: 77}], grants: [{cluster: typo}]}\n"))
	write(t, dir+"prod.token", "")
	_, err := LoadLenient(file)
	before, _, found := strings.Cut(fmt.Sprint(err), "prod.token")
	if !found || !strings.Contains(before, "typo") {
		t.Errorf("%v, want the typo before the credential", err)
	}
}
