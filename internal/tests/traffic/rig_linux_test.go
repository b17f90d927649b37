package traffic

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
)

// The ends of the benchmark do as little as they can, so that the subject between them dominates.

const pageSize = 2048

// TestMain runs the test binary as one of these, if its arguments say so:
//
//	upstream RTT ADDRESS...     proxies that answer for the site themselves
//	relay ADDRESS UPSTREAM...   a bare TCP relay that rotates over them
func TestMain(m *testing.M) {
	switch args := os.Args[1:]; {
	case len(args) > 2 && args[0] == "upstream":
		rtt, _ := time.ParseDuration(args[1])
		page := fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s", pageSize, strings.Repeat("x", pageSize))
		for _, address := range args[2:] {
			serve(address, func(c net.Conn) { upstream(c, rtt, page) })
		}
		select {}
	case len(args) > 2 && args[0] == "relay":
		var turn atomic.Int32
		upstreams := args[2:]
		serve(args[1], func(c net.Conn) { relay(c, upstreams[int(turn.Add(1))%len(upstreams)]) })
		select {}
	}
	m.Run()
}

func serve(address string, handle func(net.Conn)) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				log.Fatal(err)
			}
			go func() { handle(c); c.Close() }()
		}
	}()
}

func relay(near net.Conn, address string) {
	if far, err := net.Dial("tcp", address); err == nil {
		defer far.Close()
		go io.Copy(near, far)
		io.Copy(far, near)
	}
}

// upstream delays a new connection and each answer by one round trip.
func upstream(c net.Conn, rtt time.Duration, page []byte) {
	pause.For(context.Background(), rtt)
	for in := bufio.NewReader(c); ; {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		pause.For(context.Background(), rtt)
		if r.Method == http.MethodConnect {
			io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		} else if c.Write(page); r.Close {
			return
		}
	}
}

// client opens a tunnel for each page, or sends plain requests over one connection.
type client struct {
	proxy   string
	tunnels bool
	conn    net.Conn
	in      bufio.Reader
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (c *client) fetch() (err error) {
	if c.conn == nil {
		if c.conn, err = net.Dial("tcp", c.proxy); err != nil {
			return err
		}
		c.in.Reset(c.conn)
	}
	c.conn.SetDeadline(time.Now().Add(time.Minute))
	if !c.tunnels {
		return c.exchange("GET http://shop.test/", pageSize)
	}
	defer c.close()
	if err := c.exchange("CONNECT shop.test:443", 0); err != nil {
		return err
	}
	return c.exchange("GET /", pageSize)
}

func (c *client) exchange(request string, size int64) error {
	io.WriteString(c.conn, request+" HTTP/1.1\r\nHost: shop.test\r\n\r\n")
	response, err := http.ReadResponse(&c.in, nil)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request, response.Status)
	}
	_, err = io.CopyN(io.Discard, response.Body, size)
	return err
}
