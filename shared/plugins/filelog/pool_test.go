package filelog

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func TestOpenFilesAreBoundedWithoutLosingLines(t *testing.T) {
	const limit, paths, lines = 3, 40, 20
	p, dir := newPool(limit), t.TempDir()
	write := func(f *file) {
		if err := f.write(t.Context(), []byte("line\n")); err != nil {
			t.Error(err)
		}
	}

	// Neither a device nor a failed open may keep a slot.
	device := &file{pool: p, path: os.DevNull}
	write(device)
	if err := (&file{pool: p, path: dir}).write(t.Context(), nil); err == nil {
		t.Error("writing to a directory succeeded")
	}

	files := make([]*file, paths)
	var writers sync.WaitGroup
	for i := range files {
		files[i] = &file{pool: p, path: filepath.Join(dir, strconv.Itoa(i)), reopen: i%4 == 3}
		writers.Go(func() {
			for n := range lines - 1 {
				write(files[i])
				if n == i {
					files[i].rotate()
				}
			}
		})
	}
	writers.Wait()

	for _, f := range files[limit:] {
		write(f)
	}
	for _, f := range files[:limit] {
		write(f)
	}

	for i, f := range files {
		if open := f.handle.out != nil; open != (i < limit) {
			t.Errorf("file %d: open is %t, but the first %d were used last", i, open, limit)
		}
		if b, err := os.ReadFile(f.path); err != nil || string(b) != strings.Repeat("line\n", lines) {
			t.Errorf("file %d holds %q, error %v", i, b, err)
		}
	}
	if device.handle.out == nil {
		t.Error("the device was closed")
	}

	for _, f := range append(files, device) {
		if err := f.closeFile(); err != nil {
			t.Error(err)
		}
	}
	if p.free != limit {
		t.Errorf("%d free slots after closing, want %d", p.free, limit)
	}
}
