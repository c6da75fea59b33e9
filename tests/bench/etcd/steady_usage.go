package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	usageInterval  = 100 * time.Millisecond
	ticksPerSecond = 100
)

// A usageMeter samples server processes that come and go, and the folders n* of the working directory.
type usageMeter struct {
	lock    sync.Mutex
	pids    []string
	samples []usageSample
}

type usageSample struct {
	time                time.Time
	anonKiB, spaceBytes float64 // of the largest node
	ticks, writtenBytes float64 // of all nodes, since the sample before
}

// numberAfter returns a field of a file in /proc, counted from the label, or 0 if the process has ended.
func numberAfter(pid, file, label string, field int) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%s/%s", pid, file))
	_, rest, _ := strings.Cut(string(text), label)
	fields := strings.Fields(rest)
	if field >= len(fields) {
		return 0
	}
	number, _ := strconv.ParseFloat(fields[field], 64)
	return number
}

func largestFolderBytes() (largest float64) {
	folders, _ := filepath.Glob("n[0-9]")
	for _, folder := range folders {
		var size float64
		filepath.Walk(folder, func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				size += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512
			}
			return nil
		})
		largest = max(largest, size)
	}
	return largest
}

func newUsageMeter(ctx context.Context) *usageMeter {
	m := &usageMeter{}
	go func() {
		totals := map[string]usageSample{}
		for ; ctx.Err() == nil; time.Sleep(usageInterval) {
			m.sample(totals)
		}
	}()
	return m
}

func (m *usageMeter) sample(totals map[string]usageSample) {
	m.lock.Lock()
	defer m.lock.Unlock()
	sample := usageSample{time: time.Now()}
	if len(m.samples)%10 == 0 {
		sample.spaceBytes = largestFolderBytes()
	}
	for _, pid := range m.pids {
		total := usageSample{ticks: numberAfter(pid, "stat", ")", 11) + numberAfter(pid, "stat", ")", 12),
			writtenBytes: numberAfter(pid, "io", "write_bytes:", 0)}
		sample.anonKiB = max(sample.anonKiB, numberAfter(pid, "status", "RssAnon:", 0))
		sample.ticks += max(0, total.ticks-totals[pid].ticks)
		sample.writtenBytes += max(0, total.writtenBytes-totals[pid].writtenBytes)
		totals[pid] = total
	}
	m.samples = append(m.samples, sample)
}

func (m *usageMeter) watch(pids []string) {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.pids = pids
}

func (m *usageMeter) addSince(start time.Time, figures result) {
	m.lock.Lock()
	defer m.lock.Unlock()
	for i, sample := range m.samples {
		if sample.time.After(start) || i == len(m.samples)-1 {
			figures["anon_mib"] = max(figures["anon_mib"], sample.anonKiB/1024)
			figures["space_mb"] = max(figures["space_mb"], sample.spaceBytes/1e6)
			figures["cpu_s"] += sample.ticks / ticksPerSecond
			figures["written_mb"] += sample.writtenBytes / 1e6
		}
	}
}
