package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
)

// logReader follows what a member prints.
type logReader struct {
	path     string
	offset   int64
	lines    int            // since the sample began
	messages map[string]int // since the run began
}

func (l *logReader) catchUp() error {
	file, err := os.Open(l.path)
	if err != nil {
		return err
	}
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, l.offset, 1<<40))
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	l.offset += int64(len(text))
	for line := range bytes.Lines(text) {
		var fields struct{ Msg string }
		_ = json.Unmarshal(line, &fields) // any other line counts too
		l.lines++
		l.messages[fields.Msg]++
	}
	return err
}

// logged counts a message in the logs of all members.
func (s *site) logged(message string) (count int) {
	for _, h := range s.members() {
		if err := h.log.catchUp(); err != nil {
			s.failures.add("cannot read the log of %s: %v", h, err)
		}
		count += h.log.messages[message]
	}
	return count
}
