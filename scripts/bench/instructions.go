package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// instructionRow holds a data plane's instructions per request in user mode, for each round. Callgrind
// counts them, so they need no hardware counters and show changes that are smaller than a machine's noise.
type instructionRow struct {
	ID         string    `json:"id"`
	PerRequest []float64 `json:"instructions_per_request"`
}

// callgrindCommand returns the command prefix that runs a data plane under Callgrind. GOMAXPROCS is 1 because
// Valgrind runs one thread at a time, so Go's scheduler would spin with more. Asynchronous preemption is off because
// Callgrind cannot follow its signals.
func (s *stack) callgrindCommand() []string {
	return []string{
		"env", "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1",
		"valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", "--separate-recs=1",
		"--callgrind-out-file=" + filepath.Join(s.dir, "callgrind"),
	}
}

func (s *stack) measureInstructions(ctx context.Context, o options) (rows []instructionRow, err error) {
	if _, err := findExecutable("valgrind"); err != nil {
		return nil, err
	}
	cases, err := selectRawCases(s.cases(), cmp.Or(o.only, "bare-small,stack-small"))
	if err != nil {
		return nil, err
	}
	s.underCallgrind = true
	defer func() { s.underCallgrind = false }()
	for _, c := range withOtherBuild(cases, o.against) {
		row, err := s.countInstructions(ctx, c, o)
		if err := errors.Join(err, s.stopChildren()); err != nil {
			return nil, fmt.Errorf("%s: %w", c.id, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func (s *stack) countInstructions(ctx context.Context, c testCase, o options) (row instructionRow, err error) {
	row.ID = c.id
	r, err := s.startRow(ctx, c, o)
	if err != nil {
		return row, err
	}
	if err := r.stack.tellCallgrind(ctx, "instrumentation", "on"); err != nil {
		return row, err
	}

	for dump := 1; dump <= 1+o.rounds; dump++ {
		took, err := r.runRaw(ctx, 16, 0, 4*time.Second)
		if err != nil {
			return row, err
		}

		if err := r.stack.tellCallgrind(ctx, "dump"); err != nil {
			return row, err
		}
		profile, err := os.ReadFile(filepath.Join(r.stack.dir, "callgrind."+strconv.Itoa(dump)))
		if err != nil {
			return row, err
		}
		total, err := parseCallgrind(profile)
		if err != nil {
			return row, err
		}

		if dump > 1 { // the first round fills the pools
			row.PerRequest = append(row.PerRequest, total/float64(len(took)))
		}
	}

	return row, r.stack.tellCallgrind(ctx, "instrumentation", "off")
}

// tellCallgrind runs a monitor command in the data plane's Valgrind.
func (s *stack) tellCallgrind(ctx context.Context, command ...string) error {
	args := append([]string{"--max-invoke-ms=0", "--pid=" + strconv.Itoa(s.measured[sluice].PID())}, command...)
	if out, err := exec.CommandContext(ctx, "vgdb", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("vgdb: %w: %s", err, out)
	}
	return nil
}

var callgrindTotal = regexp.MustCompile(`(?m)^totals: ([1-9]\d*)$`)

func parseCallgrind(profile []byte) (instructions float64, err error) {
	total := callgrindTotal.FindSubmatch(profile)
	if total == nil {
		return 0, errors.New("callgrind counted no instructions")
	}
	return strconv.ParseFloat(string(total[1]), 64)
}

func printInstructions(out io.Writer, rows []instructionRow) {
	var lines []string
	for i, r := range rows {
		ratio := ""
		if i > 0 && rows[i-1].ID == r.ID+otherBuild {
			ratio = ratios(r.PerRequest, rows[i-1].PerRequest).String()
		}
		lines = append(lines, fmt.Sprintf("`%s`\t%.0f\t%s", r.ID, median(r.PerRequest), ratio))
	}
	printTable(out, "id\tinstructions per request\tratio to the other build", lines)
}
