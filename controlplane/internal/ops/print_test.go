package ops

import (
	"bytes"
	"testing"
)

// What others have chosen neither breaks a table nor commands the terminal.
func TestTable(t *testing.T) {
	var b bytes.Buffer
	list := newTable(&b, "ID", "HOSTNAME")
	list.row("1", "a\tb\nc\x1b[31m")
	list.row("22", "größe")
	if err := list.end(); err != nil {
		t.Fatal(err)
	}
	if want := "ID  HOSTNAME\n1   a b c [31m\n22  größe\n"; b.String() != want {
		t.Errorf("the table is %q, want %q", b.String(), want)
	}
}
