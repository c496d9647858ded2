package etcd

import (
	"context"
	"errors"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var errRefused = errors.New("a watch was refused")

// watchStream carries all watches of a link. The stream of clientv3 hides when a watch was resumed, and
// begins one watch at a time.
type watchStream struct {
	lifeCtx      context.Context
	end          context.CancelCauseFunc
	begins, ends chan *subscription
	answers      sync.Map // from the id of a watch to its subscription's channel
}

// subscription is one watch on a stream.
type subscription struct {
	// create belongs to the stream once it is sent.
	create *pb.WatchCreateRequest
	// answers has room for the creation and the first event. Later events are never read.
	answers chan *pb.WatchResponse
}

// openWatches opens a stream that lasts until it fails, or the link ends.
func (l *link) openWatches() (*watchStream, error) {
	s := &watchStream{begins: make(chan *subscription), ends: make(chan *subscription)}
	s.lifeCtx, s.end = context.WithCancelCause(clientv3.WithRequireLeader(l.withToken(l.lifeCtx))) // a member that is cut off ends it
	wire, err := pb.NewWatchClient(l.conn.ClientConn).Watch(s.lifeCtx)
	if err != nil {
		s.end(err)
		return nil, err
	}
	go s.write(wire)
	go func() { s.end(s.read(wire)) }()
	return s, nil
}

func (s *watchStream) ended() bool { return s.lifeCtx.Err() != nil }

// write numbers the watches from 0 on as it sends them. A grpc-proxy ignores the id that is asked
// for, and numbers them in just that way. To etcd 0 means the first free id, which is 0.
func (s *watchStream) write(wire pb.Watch_WatchClient) {
	var next int64
	for {
		request := &pb.WatchRequest{}
		select {
		case sub := <-s.begins:
			sub.create.WatchId = next
			s.answers.Store(next, sub.answers)
			next++
			request.RequestUnion = &pb.WatchRequest_CreateRequest{CreateRequest: sub.create}
		case sub := <-s.ends:
			s.answers.Delete(sub.create.WatchId)
			request.RequestUnion = &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: sub.create.WatchId}}
		case <-s.lifeCtx.Done():
			return
		}
		_ = wire.Send(request) // Recv has the reason
	}
}

func (s *watchStream) read(wire pb.Watch_WatchClient) error {
	for {
		a, err := wire.Recv()
		if err != nil {
			return err
		}
		if a.WatchId == clientv3.InvalidWatchID { // the stream's login is too old
			return errRefused
		}
		if answers, listens := s.answers.Load(a.WatchId); listens {
			select {
			case answers.(chan *pb.WatchResponse) <- a:
			default:
			}
		}
	}
}

// watch starts a watch, and cancels it once final returns true, which must happen by the second answer.
func (s *watchStream) watch(ctx context.Context, create *pb.WatchCreateRequest, final func(*pb.WatchResponse) bool) error {
	sub := &subscription{create, make(chan *pb.WatchResponse, 2)}
	select {
	case s.begins <- sub:
	case <-ctx.Done():
		return ctx.Err()
	case <-s.lifeCtx.Done():
		return context.Cause(s.lifeCtx)
	}
	defer func() {
		select {
		case s.ends <- sub:
		case <-s.lifeCtx.Done():
		}
	}()
	for {
		select {
		case a := <-sub.answers:
			if final(a) {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		case <-s.lifeCtx.Done():
			return context.Cause(s.lifeCtx)
		}
	}
}
