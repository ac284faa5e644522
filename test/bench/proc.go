package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// stat returns the fields of /proc/PID/stat, beginning with the third.
func stat(pid int) ([][]byte, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil, err
	}
	// The second field is the name in parentheses, which may hold anything.
	_, afterName, _ := bytes.CutLast(b, []byte(")"))
	fields := bytes.Fields(afterName)
	if len(fields) < 13 {
		return nil, fmt.Errorf("/proc/%d/stat: unexpected format", pid)
	}
	return fields, nil
}

// total adds up a figure over the processes of a proxy.
func total[T ~int64](p *proxy, figure func(pid int) (T, error)) (T, error) {
	sum, err := figure(p.pid)
	if err != nil || !p.workers {
		return sum, err
	}
	entries, err := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, _ := strconv.Atoi(entry.Name()) // 0 if the entry is no process
		if fields, gone := stat(pid); gone == nil && string(fields[1]) == strconv.Itoa(p.pid) {
			n, failed := figure(pid)
			sum, err = sum+n, errors.Join(err, failed)
		}
	}
	return sum, err
}

// cpuTime returns a process's user and system time, of all its threads. /proc has it only in ticks
// of 10 ms, which are several percent of a short measurement.
func cpuTime(pid int) (time.Duration, error) {
	var used unix.Timespec
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) computes it
	if err := unix.ClockGettime(clock, &used); err != nil {
		return 0, fmt.Errorf("the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}

// peakRSS returns the most memory that a process has had resident, in bytes.
func peakRSS(pid int) (int64, error) { return memory(pid, "VmHWM") }

// currentRSS returns the memory that a process has resident, in bytes.
func currentRSS(pid int) (int64, error) { return memory(pid, "VmRSS") }

func memory(pid int, field string) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			kb, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
			return kb << 10, err
		}
	}
	return 0, fmt.Errorf("/proc/%d/status has no %s", pid, field)
}

// machine says what the numbers were measured on.
func machine() string {
	model := "unknown CPU"
	if b, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(b)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	return fmt.Sprintf("%d × %s", runtime.NumCPU(), model)
}

func mebibytes(n int64) float64 { return float64(n) / (1 << 20) }
