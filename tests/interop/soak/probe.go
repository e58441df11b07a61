package main

import (
	"math"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// share creates a file of four numbers, which tests/harness/preload/soak_probe.c maps too.
func share(path string) (*[4]atomic.Int64, error) {
	const size = 32
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Truncate(size); err != nil {
		return nil, err
	}
	mapped, err := syscall.Mmap(int(file.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	return (*[4]atomic.Int64)(unsafe.Pointer(&mapped[0])), nil
}

// clock is the wall clock of the members and the tools.
type clock struct {
	path         string
	secondsAhead *atomic.Int64
}

func newClock(path string) (*clock, error) {
	numbers, err := share(path)
	if err != nil {
		return nil, err
	}
	return &clock{path, &numbers[0]}, nil
}

func (c *clock) now() time.Time {
	return time.Now().Add(time.Duration(c.secondsAhead.Load()) * time.Second)
}

func (c *clock) jumpTo(t time.Time) { c.secondsAhead.Store(t.Unix() - time.Now().Unix()) }

// heap is the bytes that a member has allocated and not freed.
type heap struct {
	path             string
	own, ofLibraries *atomic.Int64 // the lowest since the last reset
}

func newHeap(path string) (*heap, error) {
	numbers, err := share(path)
	if err != nil {
		return nil, err
	}
	return &heap{path, &numbers[1], &numbers[3]}, nil
}

func (h *heap) reset() {
	h.own.Store(math.MaxInt64)
	h.ofLibraries.Store(math.MaxInt64)
}
