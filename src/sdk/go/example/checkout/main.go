// Checkout is the smallest desktop product: LICRAFT_CONNECTION=... VENDOR_ROOT=... checkout [DIRECTORY]
package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	licraft "licraft.example/agent"
)

func main() {
	// It waits as long as the seat is busy, but only 10 seconds for a missing server.
	const noLimit = time.Duration(math.MaxInt64)
	// A real product has its vendor root built in, so that no customer can replace it.
	root := os.Getenv("VENDOR_ROOT")
	config := licraft.Config{PID: "EXAMPLE-GO", SoftwareVersion: "1.0", Root: root, ServerWait: 10 * time.Second}
	if len(os.Args) > 1 {
		config.Folder = os.Args[1]
	}
	seat, err := licraft.Checkout(context.Background(), config, map[string]int64{"ESSENTIAL": 1}, noLimit)
	if err != nil {
		log.Fatal(err)
	}
	defer seat.Close()
	fmt.Println("ESSENTIAL:", seat.Agent().Count("ESSENTIAL"))
}
