package filelog

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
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

func TestRotatedFileIsReplacedWithinASecond(t *testing.T) {
	for name, rotate := range map[string]func(path string) error{
		"deleted": os.Remove,
		"renamed": func(path string) error { return os.Rename(path, path+".1") },
		"replaced": func(path string) error {
			return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &file{pool: newPool(1), path: filepath.Join(t.TempDir(), "log")}
			defer func() { _ = f.closeFile() }()

			err := errors.Join(f.write(t.Context(), []byte("first\n")), rotate(f.path), f.write(t.Context(), []byte("unchecked\n")))
			time.Sleep(time.Second)
			err = errors.Join(err, f.write(t.Context(), []byte("later\n")))
			if got, _ := os.ReadFile(f.path); string(got) != "later\n" || err != nil {
				t.Errorf("%s: the file has %q, error %v, want only the later line", name, got, err)
			}
		})
	}
}

// While the path cannot be created, a renamed file keeps the entries, and a deleted one reports their loss.
func TestRotatedFileThatCannotBeReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "logs")
		f := &file{pool: newPool(1), path: filepath.Join(dir, "log")}
		defer func() { _ = f.closeFile() }()

		err := errors.Join(os.Mkdir(dir, 0o700), f.write(t.Context(), []byte("a\n")), os.Rename(dir, dir+".1"))
		time.Sleep(time.Second)
		err = errors.Join(err, f.write(t.Context(), []byte("b\n")))
		if got, _ := os.ReadFile(dir + ".1/log"); string(got) != "a\nb\n" || err != nil {
			t.Errorf("the renamed file has %q, error %v, want both lines", got, err)
		}

		_ = os.RemoveAll(dir + ".1")
		time.Sleep(time.Second)
		if f.write(t.Context(), []byte("c\n")) == nil {
			t.Error("write to a deleted file = nil, want an error")
		}
	})
}
