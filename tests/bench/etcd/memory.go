package main

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// Resident memory includes the pages of a mapped database, which the kernel can reclaim.
type memory struct {
	anonymousKiB, residentKiB int64
}

func readMemory(pid int) (memory, error) {
	var m memory
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return m, err
	}
	for name, to := range map[string]*int64{"RssAnon:": &m.anonymousKiB, "VmRSS:": &m.residentKiB} {
		_, rest, _ := strings.Cut(string(text), name)
		if _, err := fmt.Sscan(rest, to); err != nil {
			return m, fmt.Errorf("%s of process %d: %w", name, pid, err)
		}
	}
	return m, nil
}

// peakMemory samples until done is closed, because the kernel keeps no peak of anonymous memory.
func peakMemory(pid int, done <-chan struct{}) (memory, error) {
	var peak memory
	for running := pid != 0; running; {
		select {
		case <-done:
			running = false
		case <-time.After(5 * time.Millisecond):
		}
		now, err := readMemory(pid)
		if err != nil {
			return peak, err
		}
		peak.anonymousKiB = max(peak.anonymousKiB, now.anonymousKiB)
		peak.residentKiB = max(peak.residentKiB, now.residentKiB)
	}
	return peak, nil
}
