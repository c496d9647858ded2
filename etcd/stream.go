package etcd

import (
	"context"
	"errors"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

var errRefused = errors.New("a watch was refused")

// stream is a gRPC stream that callers share. Each gets the answers with its own id. The streams
// of clientv3 hide when a keep-alive was sent, and when a watch was resumed.
type stream[Request, Answer any] struct {
	life      context.Context
	end       context.CancelCauseFunc
	requests  chan *Request
	listeners sync.Map // from an id to a chan *Answer
}

type wire[Request, Answer any] interface {
	Send(*Request) error
	Recv() (*Answer, error)
}

// opener returns what opens a stream that lasts until it fails, or ctx ends.
func opener[Request, Answer any, W wire[Request, Answer]](
	ctx context.Context, open func(context.Context, ...grpc.CallOption) (W, error), id func(*Answer) int64,
) func() (*stream[Request, Answer], error) {
	return func() (*stream[Request, Answer], error) {
		s := &stream[Request, Answer]{requests: make(chan *Request)}
		s.life, s.end = context.WithCancelCause(ctx)
		w, err := open(s.life)
		if err != nil {
			s.end(err)
			return nil, err
		}
		go s.write(w)
		go func() { s.end(s.read(w, id)) }()
		return s, nil
	}
}

func (s *stream[Request, Answer]) ended() bool { return s.life.Err() != nil }

func (s *stream[Request, Answer]) write(w wire[Request, Answer]) {
	for {
		select {
		case r := <-s.requests:
			_ = w.Send(r) // Recv has the reason
		case <-s.life.Done():
			return
		}
	}
}

func (s *stream[Request, Answer]) read(w wire[Request, Answer], id func(*Answer) int64) error {
	for {
		a, err := w.Recv()
		if err != nil {
			return err
		}
		if id(a) == clientv3.InvalidWatchID { // the stream's login is too old
			return errRefused
		}
		if answers, listens := s.listeners.Load(id(a)); listens {
			select {
			case answers.(chan *Answer) <- a:
			default: // nobody reads more than two
			}
		}
	}
}

// send gives up when ctx or the stream ends.
func (s *stream[Request, Answer]) send(ctx context.Context, r *Request) {
	select {
	case s.requests <- r:
	case <-ctx.Done():
	case <-s.life.Done():
	}
}

// exchange sends r, and returns the answer for id that is final: the first or the second.
func (s *stream[Request, Answer]) exchange(ctx context.Context, id int64, r *Request, final func(*Answer) bool) (*Answer, error) {
	answers := make(chan *Answer, 2)
	s.listeners.Store(id, answers)
	defer s.listeners.Delete(id)
	for s.send(ctx, r); ; {
		select {
		case a := <-answers:
			if final(a) {
				return a, nil
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-s.life.Done():
			return nil, context.Cause(s.life)
		}
	}
}
