package drill

import (
	"os/exec"
	"syscall"
)

// endWithParent makes sure that a drill which is killed leaves no server behind. The process gets a group of its own,
// so that Ctrl-C reaches the drill alone.
func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
