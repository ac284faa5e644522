package policy

import "testing"

func TestAllowsPathAsksAboutAGET(t *testing.T) {
	p, err := Compile(Config{Name: "p", Rules: []Rule{
		{Verbs: []string{"get"}, NonResourceURLs: []string{"/api", "/openapi/*"}},
		{Verbs: []string{"post"}, NonResourceURLs: []string{"/version"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"/api": true, "/openapi/v3": true, "/apis": false, "/version": false, "/openapi/../x": false} {
		if got := p.AllowsPath(path); got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
	}
}
