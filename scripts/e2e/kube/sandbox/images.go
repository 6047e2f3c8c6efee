package sandbox

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// image stands in for a container image with one static binary.
type image struct {
	// binary is a file in the directory that Start was given.
	binary string
	// entrypoint is the binary's name in the container.
	entrypoint string
	args, env  []string
	// standIn is set if the binary replaces another program, whose arguments it would not understand.
	standIn bool
}

// images lists the images by the last part of their names. The entries for Sluice mirror deploy/docker.
var images = map[string]image{
	"controlplane": {binary: "sluice-controlplane", entrypoint: "sluice", env: []string{"SLUICE_PREFIX=/var/lib/sluice/controlplane"}},
	"dataplane":    {binary: "sluice-dataplane", entrypoint: "sluice", env: []string{"SLUICE_PREFIX=/var/lib/sluice/dataplane"}},
	"sluice":       {binary: "sluice", entrypoint: "sluice", env: []string{"SLUICE_PREFIX=/var/lib/sluice/gateway"}},
	"demo":         {binary: "upstream", entrypoint: "upstream", args: []string{"-listen", "0.0.0.0:8100"}},
	"echo-basic":   {binary: "echo-basic", entrypoint: "echo-basic"},
	"coredns":      {binary: "echo-dns", entrypoint: "echo-dns"},
	"controller":   {binary: "upstream", entrypoint: "upstream", args: []string{"-listen", "0.0.0.0:80"}, standIn: true}, // ingress-nginx's
	"kong":         {binary: "upstream", entrypoint: "upstream", args: []string{"-listen", "0.0.0.0:8000"}, standIn: true},
}

func findImage(reference string) (image, error) {
	reference, _, _ = strings.Cut(reference, "@")
	name, _, _ := strings.Cut(path.Base(reference), ":")
	found, ok := images[name]
	if !ok {
		return image{}, fmt.Errorf("the sandbox has no image %q, only %s", name, strings.Join(slices.Sorted(maps.Keys(images)), ", "))
	}
	return found, nil
}
