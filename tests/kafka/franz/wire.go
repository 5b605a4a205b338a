// Connections that send requests unchanged: no retries, no routing and no choice of versions.

package main

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const patience = 2 * time.Minute

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("franz"))

type connection struct {
	address string
	socket  net.Conn // nil until the first request, and after the broker has closed it
}

func (c *connection) close() {
	if c.socket != nil {
		c.socket.Close()
		c.socket = nil
	}
}

func (c *connection) write(request kmsg.Request) {
	if c.socket == nil {
		c.socket = must(net.Dial("tcp", c.address))
	}
	check(c.socket.SetDeadline(time.Now().Add(patience)))
	must(c.socket.Write(formatter.AppendRequest(nil, request, 1)))
}

// read returns the response to the request, or nil if the broker closes the connection instead.
func (c *connection) read(request kmsg.Request) kmsg.Response {
	var size [4]byte
	_, err := io.ReadFull(c.socket, size[:])
	if err == io.EOF || errors.Is(err, syscall.ECONNRESET) {
		c.close()
		return nil
	}
	check(err)
	body := make([]byte, binary.BigEndian.Uint32(size[:]))
	must(io.ReadFull(c.socket, body))
	body = body[4:] // the correlation id
	response := request.ResponseKind()
	if response.IsFlexible() && request.Key() != int16(kmsg.ApiVersions) {
		body = body[1:] // the header's empty list of tags
	}
	check(response.ReadFrom(body))
	return response
}

func (c *connection) call(request kmsg.Request) kmsg.Response {
	c.write(request)
	return c.read(request)
}
