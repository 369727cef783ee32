package fsys

import "os"

// claim does nothing: this system locks files only.
func claim(*os.File, string) (holder int) { return 0 }

func unclaim(*os.File, string) {}

func claimant(*os.File, string) int { return 0 }
