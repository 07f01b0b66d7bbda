package pgtest

import (
	"context"
	"errors"
	"net"
	"sync"
)

// Network is a client's way to the server, which a test can disturb. Give Dial to pgx as its DialFunc.
// The zero value disturbs nothing.
type Network struct {
	mu       sync.Mutex
	down     bool
	conns    map[net.Conn]bool // false: silenced
	request  func([]byte) error
	response func([]byte) error
}

// Disturb sets functions that get each request before it is sent, and the beginning of each response before
// the client reads it. They can wait. If one returns an error, the connection is cut. Either can be nil.
func (n *Network) Disturb(request, response func([]byte) error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.request, n.response = request, response
}

// SetDown cuts all connections and allows no new one, or allows them again.
func (n *Network) SetDown(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = down
	for c := range n.conns {
		_ = c.Close()
	}
	n.conns = nil
}

// Silence loses whatever the present connections send from now on. There is no error, as if their server had vanished.
func (n *Network) Silence() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		n.conns[c] = false
	}
}

func (n *Network) silenced(c net.Conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	heard, open := n.conns[c]
	return open && !heard
}

// ErrCut is the error of a connection that the test cut.
var ErrCut error = &net.OpError{Op: "use", Net: "unix", Err: errors.New("the test cut the connection")}

// Dial connects to a server.
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&net.Dialer{}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down {
		return nil, errors.Join(ErrCut, c.Close())
	}
	if n.conns == nil {
		n.conns = map[net.Conn]bool{}
	}
	n.conns[c] = true
	return &disturbed{Conn: c, network: n}, nil
}

// disturbed is a connection through a Network. A request is what the client writes before it reads.
type disturbed struct {
	net.Conn
	network *Network
	mu      sync.Mutex
	sent    bool // a request, to which there was no response yet
}

// turn notes whether a request is under way, and returns the function to call if that is new.
func (d *disturbed) turn(sent bool) (request, response func([]byte) error) {
	d.mu.Lock()
	changed := d.sent != sent
	d.sent = sent
	d.mu.Unlock()
	d.network.mu.Lock()
	defer d.network.mu.Unlock()
	if !changed {
		return nil, nil
	}
	return d.network.request, d.network.response
}

func (d *disturbed) Write(b []byte) (int, error) {
	if request, _ := d.turn(true); request != nil {
		if err := request(b); err != nil {
			return 0, errors.Join(err, d.Close())
		}
	}
	if d.network.silenced(d.Conn) {
		return len(b), nil
	}
	return d.Conn.Write(b)
}

func (d *disturbed) Read(b []byte) (int, error) {
	n, err := d.Conn.Read(b)
	if err != nil {
		return n, err
	}
	if _, response := d.turn(false); response != nil {
		if err := response(b[:n]); err != nil {
			return 0, errors.Join(err, d.Close())
		}
	}
	return n, nil
}
