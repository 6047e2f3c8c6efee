package lua

import "errors"

// Errors that stop a run for good.
var (
	// ErrInstructions stops a function that runs for too long, such as an endless loop.
	ErrInstructions = errors.New("the function exceeded its instruction limit")
	// ErrTime stops a function whose library calls take too long.
	ErrTime = errors.New("the function exceeded its time limit")
	// ErrMemory stops a function that would make its machine too large.
	ErrMemory = errors.New("the function exceeded the Lua VM's memory limit")
	// ErrDisabled is for functions that come while untrusted_lua is off.
	ErrDisabled = errors.New("loading of untrusted Lua code disabled because 'untrusted_lua' config option is set to 'off'")

	// errExit ends a run that has done its part.
	errExit = errors.New("exit")
)
