//go:build !linux

package dial

import "time"

func isSilent(uintptr, time.Duration) bool { return false }

func unacknowledged(uintptr) int { return 0 }

func hasUserTimeout(uintptr) bool { return false }

func setUserTimeout(uintptr, time.Duration) {}
