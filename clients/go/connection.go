package raftbroker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

const (
	attemptInterval = time.Second
	maxAttempts     = 5
	racePoll        = 250 * time.Millisecond
	// connectWait is how long a call waits for a connection before it tries the next node. The attempts continue.
	connectWait = 2 * time.Second
)

// connection is the channel to one address. A slow handshake looks like a frozen node, so further attempts race with it
// instead of replacing it (Happy Eyeballs; RFC 8305).
type connection struct {
	dial func() (*grpc.ClientConn, error)

	mutex sync.Mutex
	// attempts ends with the current channel. Others exist only during a race.
	attempts []*grpc.ClientConn
	// attemptedAt is when the newest attempt began, or zero if there is no race.
	attemptedAt time.Time
}

func (c *connection) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	channel, err := c.ready(ctx)
	if err != nil {
		return err
	}
	return channel.Invoke(ctx, method, request, response, options...)
}

func (c *connection) NewStream(ctx context.Context, kind *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	channel, err := c.ready(ctx)
	if err != nil {
		return nil, err
	}
	return channel.NewStream(ctx, kind, method, options...)
}

// ready returns a channel once an attempt has succeeded, the newest has failed, or ctx is done.
func (c *connection) ready(ctx context.Context) (*grpc.ClientConn, error) {
	for began := time.Now(); time.Since(began) < connectWait; {
		channel := c.race()
		state := channel.GetState()
		if ctx.Err() != nil || (state != connectivity.Idle && state != connectivity.Connecting) {
			return channel, nil
		}
		poll, cancel := context.WithTimeout(ctx, racePoll)
		channel.WaitForStateChange(poll, state)
		cancel()
	}
	return nil, errSilent
}

// race keeps the first channel that has connected, or adds one if that is due. It returns the current channel.
func (c *connection) race() *grpc.ClientConn {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	kept := c.attempts
	if ready := c.in(connectivity.Ready); len(ready) > 0 {
		kept, c.attemptedAt = ready[:1], time.Time{}
	} else if alive := c.in(connectivity.Connecting); c.attemptedAt.IsZero() || len(alive) == 0 {
		c.attemptedAt = time.Now()
	} else if time.Since(c.attemptedAt) >= attemptInterval && len(alive) < maxAttempts {
		// Cannot fail: the same address and settings were accepted before.
		if next, err := c.dial(); err == nil {
			kept, c.attemptedAt = append(alive, next), time.Now()
		}
	}
	for _, channel := range c.attempts {
		if !slices.Contains(kept, channel) {
			go channel.Close() // may block on a dead peer
		}
	}
	c.attempts = kept
	current := kept[len(kept)-1]
	current.Connect()
	return current
}

func (c *connection) in(state connectivity.State) []*grpc.ClientConn {
	return slices.DeleteFunc(slices.Clone(c.attempts), func(channel *grpc.ClientConn) bool { return channel.GetState() != state })
}

// isConnected returns whether a call would be sent at once, and starts connecting if not.
func (c *connection) isConnected() bool { return c.race().GetState() == connectivity.Ready }

func (c *connection) isConnecting() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return len(c.in(connectivity.Connecting)) > 0
}

func (c *connection) close() (err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for _, channel := range c.attempts {
		err = errors.Join(err, channel.Close())
	}
	return err
}
