package postgrestest

import "syscall"

// attributes make the server exit if the test process is killed.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT} }
