package idempotency

import (
	"bytes"
	"io"
	"os"
	"slices"
)

const (
	// maxInMemory is the size of the largest body that never goes to a file.
	maxInMemory = 1 << 20
	// maxReserved is how much memory a client gets for its Content-Length alone, before it has sent anything.
	maxReserved = 32 << 10
)

// spool holds a request's body, which the middleware reads before the handler does. The first bytes of a large body are in a file,
// and the rest is in memory.
type spool struct {
	file    *os.File
	inFile  int64
	rest    []byte
	fileErr error // why more than maxInMemory is in memory
}

// readFrom reads a body to its end. expected is its Content-Length, or -1.
func (s *spool) readFrom(body io.Reader, expected int64) error {
	s.rest = make([]byte, 0, min(max(expected, 0), maxReserved)+1) // one more, to find the end without growing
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

// makeRoom moves a full buffer to the file, or lets it grow. On a read-only or full disk, the request goes on in memory.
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
		file, err := createUnnamed()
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

// close frees the space on the disk.
func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // its content isn't needed any more
	}
}
