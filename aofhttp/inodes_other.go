//go:build !linux && !darwin

package aofhttp

func inodes(string) (free, all uint64) { return 0, 0 }
