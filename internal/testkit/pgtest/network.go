package pgtest

import (
	"context"
	"errors"
	"net"
	"sync"
)

// A Network injects faults into a client's connections to the server. Use its Dial method as pgx's DialFunc.
// The zero value injects none.
type Network struct {
	mu       sync.Mutex
	down     bool
	conns    map[net.Conn]bool // false if the connection is silenced
	request  func([]byte) error
	response func([]byte) error
}

// SetHooks sets hooks that receive each request before it is sent, and the start of each response before the
// client reads it. A hook can block. If it returns an error, the connection is closed. Either hook can be nil.
func (n *Network) SetHooks(request, response func([]byte) error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.request, n.response = request, response
}

// SetDown closes all connections. If down is true, new connections fail until SetDown(false).
func (n *Network) SetDown(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = down
	for c := range n.conns {
		_ = c.Close()
	}
	n.conns = nil
}

// DropTraffic discards everything that the existing connections send from now on. They get no error, as if their
// server had stopped responding.
func (n *Network) DropTraffic() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		n.conns[c] = false
	}
}

func (n *Network) isSilenced(c net.Conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	delivers, open := n.conns[c]
	return open && !delivers
}

// ErrCut is the error of a connection that the test has cut.
var ErrCut error = &net.OpError{Op: "use", Net: "unix", Err: errors.New("the test cut the connection")}

// Dial opens a connection that is subject to the network's faults.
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
	return &faultyConn{Conn: c, network: n}, nil
}

// A faultyConn is a connection through a Network. It treats all writes between two reads as one request.
type faultyConn struct {
	net.Conn
	network *Network
	mu      sync.Mutex
	sent    bool // whether a request is waiting for its response
}

// setDirection records whether the client is sending or receiving. It returns the hooks only if the direction
// has changed, so that they run once for each request or response.
func (d *faultyConn) setDirection(sent bool) (request, response func([]byte) error) {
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

func (d *faultyConn) Write(b []byte) (int, error) {
	if request, _ := d.setDirection(true); request != nil {
		if err := request(b); err != nil {
			return 0, errors.Join(err, d.Close())
		}
	}
	if d.network.isSilenced(d.Conn) {
		return len(b), nil
	}
	return d.Conn.Write(b)
}

func (d *faultyConn) Read(b []byte) (int, error) {
	n, err := d.Conn.Read(b)
	if err != nil {
		return n, err
	}
	if _, response := d.setDirection(false); response != nil {
		if err := response(b[:n]); err != nil {
			return 0, errors.Join(err, d.Close())
		}
	}
	return n, nil
}
