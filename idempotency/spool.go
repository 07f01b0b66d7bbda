package idempotency

import (
	"bytes"
	"io"
	"os"
	"slices"
)

const (
	// maxInMemory is the body size above which a spool uses a temporary file.
	maxInMemory = 1 << 20
	// maxPreallocated limits the memory that a client can claim with Content-Length alone, before it sends any data.
	maxPreallocated = 32 << 10
)

// A spool buffers a request body, so that the middleware can fingerprint it before the handler reads it. The start of a
// large body is in a temporary file, and the rest is in memory.
type spool struct {
	file    *os.File
	inFile  int64 // number of valid bytes in file
	rest    []byte
	fileErr error // if set, the file couldn't be written, and rest grows beyond maxInMemory
}

// readFrom reads a body to its end. expected is its Content-Length, or -1.
func (s *spool) readFrom(body io.Reader, expected int64) error {
	s.rest = make([]byte, 0, min(max(expected, 0), maxPreallocated)+1) // one extra byte, to detect EOF without growing
	for {
		n, err := body.Read(s.rest[len(s.rest):cap(s.rest)])
		s.rest = s.rest[:len(s.rest)+n]
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if len(s.rest) == cap(s.rest) {
			s.makeRoom()
		}
	}
}

// makeRoom moves the full buffer to the file, or grows the buffer. If the disk is read-only or full, the rest of the
// body stays in memory.
func (s *spool) makeRoom() {
	if len(s.rest) > maxInMemory && s.fileErr == nil {
		s.fileErr = s.moveToFile()
	}
	if len(s.rest) < cap(s.rest) {
		return
	}
	more := max(len(s.rest), 512)
	if len(s.rest) <= maxInMemory {
		more = min(more, maxInMemory+1-len(s.rest))
	}
	s.rest = slices.Grow(s.rest, more)
}

func (s *spool) moveToFile() error {
	if s.file == nil {
		file, err := createUnnamedFile()
		if err != nil {
			return err
		}
		s.file = file
	}
	n, err := s.file.Write(s.rest)
	if err != nil {
		return err
	}
	s.inFile += int64(n)
	s.rest = s.rest[:0]
	return nil
}

func (s *spool) size() int64 { return s.inFile + int64(len(s.rest)) }

// reader returns a new reader of the whole body.
func (s *spool) reader() io.Reader {
	if s.inFile == 0 {
		return bytes.NewReader(s.rest)
	}
	return io.MultiReader(io.NewSectionReader(s.file, 0, s.inFile), bytes.NewReader(s.rest))
}

// close releases the temporary file's disk space.
func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // its content isn't needed any more
	}
}
