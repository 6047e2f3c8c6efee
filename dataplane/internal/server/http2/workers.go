package http2

// streamJob is a stream for a worker to serve. The zero value makes the worker exit.
type streamJob struct {
	stream Stream
	info   *Info
}

// dispatch serves a stream on an idle worker, or on a new one. It does not block. Workers are reused,
// because a new goroutine has to grow its stack.
func (e *Engine) dispatch(job streamJob) {
	e.streams.Add(1)
	select {
	case e.jobs <- job:
	default:
		go e.work(job)
	}
}

func (e *Engine) work(job streamJob) {
	for job.stream != nil {
		e.handle(job.stream, job.info)
		job = <-e.jobs
	}
}

// stopIdleWorkers frees the stacks that a peak has left behind.
func (e *Engine) stopIdleWorkers() {
	for {
		select {
		case e.jobs <- streamJob{}:
		default:
			return
		}
	}
}
