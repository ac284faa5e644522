package auth

import (
	"testing"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

func TestAVanishedKubeconfigIsIgnoredOnlyIfNothingChanges(t *testing.T) {
	const server = "https://127.0.0.1"
	viewer := clientcmdapi.AuthInfo{Token: "old", Impersonate: "viewer"}
	for name, c := range map[string]struct {
		remaining *clientcmdapi.Config
		want      string
	}{
		"the remaining file gives the same": {kubeconfig(server, viewer), "Bearer renewed"},
		"it has another token":              {kubeconfig(server, clientcmdapi.AuthInfo{Token: "admin", Impersonate: "viewer"}), "Bearer old"},
		"it does not impersonate":           {kubeconfig(server, clientcmdapi.AuthInfo{Token: "old"}), "Bearer old"},
		"it has another server":             {kubeconfig("https://127.0.0.2", viewer), "Bearer old"},
	} {
		for how, vanish := range map[string]func(*fixture){
			"deleted": func(f *fixture) { f.remove("config") },
			"emptied": func(f *fixture) { f.put("config", "") },
		} {
			t.Run(how+", and "+name, func(t *testing.T) {
				f := newFixture(t, kubeconfig(server, viewer))
				other := newFixture(t, c.remaining)
				o := f.options()
				o.Files = func() []string { return []string{f.path, other.path} }
				o.Load = clientcmdLoad(o.Files()...)
				k, err := OpenKubeconfig(o)
				if err != nil {
					t.Fatal(err)
				}
				defer k.Close()
				f.Kubeconfig = k

				vanish(f)
				f.reloadNow()
				renewed := c.remaining.DeepCopy()
				renewed.AuthInfos["u"].Token = "renewed"
				other.write(renewed)
				f.reloadNow()
				if got := f.token(); got != c.want {
					t.Errorf("token %q, want %q", got, c.want)
				}
				if as := impersonated(f.lease.Load()); as != "viewer" || f.Endpoint().URL.String() != server {
					t.Errorf("requests go to %s as %q", f.Endpoint().URL, as)
				}
			})
		}
	}
}

func TestATokenFileMayRotateWhileAnUnrelatedKubeconfigVanishes(t *testing.T) {
	f := newFixture(t, clientcmdapi.NewConfig())
	f.write(kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{TokenFile: f.put("token", "old")}))
	files := []string{f.path, f.put("unrelated", "kind: Config")}
	k, err := OpenKubeconfig(KubeconfigOptions{Load: clientcmdLoad(files...), Files: func() []string { return files }})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	f.Kubeconfig = k

	f.remove("unrelated")
	f.put("token", "rotated")
	f.reloadNow()
	f.reloadNow()
	f.write(kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{Token: "edited"}))
	f.reloadNow()
	if got := f.token(); got != "Bearer edited" {
		t.Errorf("token %q, want that of the later edit", got)
	}
}
