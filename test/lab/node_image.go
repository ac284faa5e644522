package lab

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// Image is the image that a real node starts with. It is made of this machine's BusyBox, dash, bash and zsh.
const Image = "localhost/lab:1"

var (
	imagePrograms = []string{"busybox", "dash", "bash", "zsh"}
	// imageFiles are what the line editors of bash and zsh load.
	imageFiles = []string{"/lib/terminfo/x/xterm", "/usr/share/terminfo/x/xterm", "/usr/lib/*/zsh/*/zsh/zle.so"}
)

// ImportKuberelay gives the node an image like that of deploy/Containerfile, with the given program.
func (n *Node) ImportKuberelay(ctx context.Context, name, program string) error {
	files := map[string][]byte{}
	err := addProgram(files, "usr/bin/kuberelay", program)
	layer, unwritten := archive(files, nil)
	if err = errors.Join(err, unwritten); err != nil {
		return err
	}
	return n.importImage(ctx, name, layer, object{
		"User": "65532:65532", "Env": []string{"PATH=/usr/bin"}, "Entrypoint": []string{"/usr/bin/kuberelay"}, "Cmd": []string{"serve", "--config=/etc/kuberelay/config.yaml"},
	})
}

// importImage gives containerd an image of one layer, in the format of docker save.
func (n *Node) importImage(ctx context.Context, name string, layer []byte, settings object) error {
	config, _ := json.Marshal(object{ // plain data always encodes
		"architecture": runtime.GOARCH, "os": "linux", "config": settings,
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	manifest, _ := json.Marshal([]object{{"Config": "config.json", "RepoTags": []string{name}, "Layers": []string{"layer.tar"}}})
	image, err := archive(map[string][]byte{"manifest.json": manifest, "config.json": config, "layer.tar": layer}, nil)
	if err := errors.Join(err, os.WriteFile(n.path("image.tar"), image, 0o600)); err != nil {
		return err
	}
	return n.containerd.until(ctx, "containerd to import "+name, func(ctx context.Context) error {
		return runQuietly(exec.CommandContext(ctx, "ctr", "--namespace=k8s.io", "images", "import", n.path("image.tar")))
	})
}

// addProgram adds a program of this machine, and its libraries, to the files of an image.
func addProgram(files map[string][]byte, name, program string) (err error) {
	if program, err = exec.LookPath(program); err != nil {
		return err
	}
	files[name], err = os.ReadFile(program)
	libraries, _ := exec.Command("ldd", program).Output() // fails for a static program
	for word := range strings.FieldsSeq(string(libraries)) {
		if path.IsAbs(word) && err == nil {
			files[word[1:]], err = os.ReadFile(word)
		}
	}
	return err
}

func imageLayer() (_ []byte, err error) {
	files := map[string][]byte{"etc/passwd": []byte("root:x:0:0::/:/bin/sh\n"), "tmp/.keep": nil}
	for _, name := range imagePrograms {
		if err := addProgram(files, "bin/"+name, name); err != nil {
			return nil, err
		}
	}
	for _, pattern := range imageFiles {
		found, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range found {
			if files[file[1:]], err = os.ReadFile(file); err != nil {
				return nil, err
			}
		}
	}
	applets, err := exec.Command("busybox", "--list").Output()
	if err != nil {
		return nil, fmt.Errorf("busybox --list: %w", err)
	}
	links := map[string]string{}
	for applet := range strings.FieldsSeq(string(applets)) {
		if files["bin/"+applet] == nil {
			links["bin/"+applet] = "busybox"
		}
	}
	return archive(files, links)
}

// archive returns a tar file of executable files and symbolic links.
func archive(files map[string][]byte, links map[string]string) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(files)) {
		errs = append(errs, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}))
		_, err := w.Write(files[name])
		errs = append(errs, err)
	}
	for name, target := range links {
		errs = append(errs, w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}))
	}
	errs = append(errs, w.Close())
	return b.Bytes(), errors.Join(errs...)
}
