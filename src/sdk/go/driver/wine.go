package main

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	licraft "licraft.example/agent"
)

// adaptToWine lets a Windows build inherit seats from a conformance run on Linux, which has another list separator,
// boot id and uptime.
func adaptToWine(config *licraft.Config) {
	seats := os.Getenv("LICRAFT_SEATS")
	if runtime.GOOS != "windows" || !strings.HasPrefix(seats, "/") {
		return
	}
	check(os.Setenv("LICRAFT_SEATS", strings.ReplaceAll(seats, ":", ";")))
	boot, err := strconv.ParseUint(strings.ReplaceAll(firstWord("/proc/sys/kernel/random/boot_id"), "-", "")[:12], 16, 64)
	check(err)
	config.Boot = boot
	config.Clock = func() (time.Time, time.Duration, error) {
		uptime, err := time.ParseDuration(firstWord("/proc/uptime") + "s")
		return time.Now(), uptime, err
	}
}

func firstWord(path string) string {
	text, err := os.ReadFile(path)
	check(err)
	return strings.Fields(string(text))[0]
}
