package sdk

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os/exec"
	"sync"
)

// A command is a line that the test writes to a program: a client call, the provider's reply, or a cancellation.
type command struct {
	Number int    `json:"number,omitzero"`
	Client string `json:"client,omitempty"`
	Do     string `json:"do,omitempty"` // "open", a method of the client, or for a reply, what the function does

	Server     string   `json:"server,omitempty"`
	Token      string   `json:"token,omitempty"`
	Kinds      []string `json:"kinds,omitempty"`
	Fields     []string `json:"fields,omitempty"` // the details that the functions declare; "?" ends an optional one
	Find       bool     `json:"find"`
	Idempotent bool     `json:"idempotent"`

	Concurrency int `json:"concurrency,omitzero"` // of a worker

	Kind        string  `json:"kind,omitempty"`
	ID          string  `json:"id,omitempty"`
	SignedGrant string  `json:"signed_grant,omitempty"` // for execute, instead of ID
	Details     details `json:"details,omitzero"`
	Compare     bool    `json:"compare,omitzero"` // whether status gets the details
	User        string  `json:"user,omitempty"`
	Tenant      string  `json:"tenant,omitempty"`
	Wait        int     `json:"wait,omitzero"` // in seconds

	Reply  int    `json:"reply,omitzero"` // the number of a call
	Value  any    `json:"value,omitzero"`
	Status string `json:"status,omitempty"`
	Reason string `json:"reason,omitempty"`

	Cancel int `json:"cancel,omitzero"` // the number of a command
}

type details = map[string]any

// message is a line that a program writes. It is the result of a command, or a call to the provider.
type message struct {
	Number      int    `json:"number"`
	Status      string `json:"status"`
	Value       any    `json:"value"`
	Text        string `json:"text"`
	Link        string `json:"link"`
	OperationID string `json:"operation_id"`
	Reason      string `json:"reason"`
	DecidedBy   string `json:"decided_by"`
	Stalled     bool   `json:"stalled"`
	Error       string `json:"error"` // the name of its class

	CanceledUnsent bool `json:"canceled_unsent"`
	NewIDSafe      bool `json:"new_id_safe"`

	Call      int     `json:"call"`
	Function  string  `json:"function"` // "perform" or "find"
	Kind      string  `json:"kind"`
	RequestID string  `json:"request_id"`
	Key       string  `json:"key"`
	User      string  `json:"user"`
	Tenant    string  `json:"tenant"`
	Details   details `json:"details"`
}

// language is one way to use Pawl, and how its program starts.
type language struct {
	name string
	dir  string
	env  []string
	args []string
}

// program is a process that holds any number of clients. Situations share one unless they end it.
type program struct {
	process *exec.Cmd
	log     syncBuffer
	ended   chan struct{}

	writing sync.Mutex
	input   io.Writer

	mu         sync.Mutex
	lastNumber int
	results    map[int]chan message
	providers  map[string]*provider // by kind
}

// start starts a program, which ends with ctx at the latest.
func start(ctx context.Context, l language) (*program, error) {
	p := &program{ended: make(chan struct{}), results: map[int]chan message{}, providers: map[string]*provider{}}
	p.process = exec.CommandContext(ctx, l.args[0], l.args[1:]...)
	p.process.Dir = l.dir
	p.process.Env = l.env
	p.process.Stderr = &p.log
	var err error
	if p.input, err = p.process.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := p.process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.process.Start(); err != nil {
		return nil, err
	}
	go p.read(output)
	return p, nil
}

func (p *program) read(output io.Reader) {
	defer close(p.ended)
	for lines := json.NewDecoder(bufio.NewReader(output)); ; {
		var m message
		if lines.Decode(&m) != nil {
			_ = p.process.Wait() // ProcessState has the exit code
			return
		}
		p.mu.Lock()
		result, provider := p.results[m.Number], p.providers[m.Kind]
		p.mu.Unlock()
		if m.Call == 0 {
			result <- m
			continue
		}
		provider.receive(m, func(reply command) {
			reply.Reply = m.Call
			p.write(reply)
		})
	}
}

// send returns the command's number, and the channel that gets its result.
func (p *program) send(c command) (int, <-chan message) {
	result := make(chan message, 1)
	p.mu.Lock()
	p.lastNumber++
	c.Number = p.lastNumber
	p.results[c.Number] = result
	p.mu.Unlock()
	p.write(c)
	return c.Number, result
}

func (p *program) write(c command) {
	p.writing.Lock()
	defer p.writing.Unlock()
	_ = json.NewEncoder(p.input).Encode(c) // a scenario can have killed the program
}

func (p *program) kill() {
	_ = p.process.Process.Kill()
	<-p.ended
}

type syncBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}
