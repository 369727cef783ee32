package aofclient

import "time"

// WithoutNumbers makes the client behave as it does once a server has said that it takes no request numbers. It will
// not ask again, so a test that interferes with requests meets only appends.
func (c *Client) WithoutNumbers() *Client {
	c.retries.heard = time.Now().AddDate(1, 0, 0)
	return c
}

// WithoutNumbers is Client.WithoutNumbers for the stream's client.
func (st *Stream) WithoutNumbers() *Stream {
	st.c.WithoutNumbers()
	return st
}
