package lab

import (
	"archive/tar"
	"bytes"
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

// Image is the only image of a real node. It is made of this machine's BusyBox, dash, bash and zsh.
const Image = "localhost/lab:1"

var (
	imagePrograms = []string{"busybox", "dash", "bash", "zsh"}
	// imageFiles are what the line editors of bash and zsh load.
	imageFiles = []string{"/lib/terminfo/x/xterm", "/usr/share/terminfo/x/xterm", "/usr/lib/*/zsh/*/zsh/zle.so"}
)

// writeImage writes the image in the format of docker save.
func writeImage(file string) error {
	layer, err := imageLayer()
	if err != nil {
		return fmt.Errorf("build the node's image: %w", err)
	}
	config, _ := json.Marshal(object{ // plain data always encodes
		"architecture": runtime.GOARCH, "os": "linux",
		"config": object{"Env": []string{"PATH=/bin"}, "Cmd": []string{"sleep", "2147483647"}},
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	manifest, _ := json.Marshal([]object{{"Config": "config.json", "RepoTags": []string{Image}, "Layers": []string{"layer.tar"}}})
	image, err := archive(map[string][]byte{"manifest.json": manifest, "config.json": config, "layer.tar": layer}, nil)
	return errors.Join(err, os.WriteFile(file, image, 0o600))
}

func imageLayer() ([]byte, error) {
	sources := map[string]string{} // the files of this machine, by their path in the image
	for _, name := range imagePrograms {
		program, err := exec.LookPath(name)
		if err != nil {
			return nil, err
		}
		sources["/bin/"+name] = program
		libraries, _ := exec.Command("ldd", program).Output() // fails for a static program
		for word := range strings.FieldsSeq(string(libraries)) {
			if path.IsAbs(word) {
				sources[word] = word
			}
		}
	}
	for _, pattern := range imageFiles {
		found, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range found {
			sources[file] = file
		}
	}
	files := map[string][]byte{"etc/passwd": []byte("root:x:0:0::/:/bin/sh\n"), "tmp/.keep": nil}
	for name, source := range sources {
		content, err := os.ReadFile(source)
		if err != nil {
			return nil, err
		}
		files[name[1:]] = content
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
