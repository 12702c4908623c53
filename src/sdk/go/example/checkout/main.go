// Checkout is the smallest desktop product: LICRAFT_CONNECTION=licraft://... checkout [DIRECTORY]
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
	config := licraft.Config{PID: "EXAMPLE-GO", SoftwareVersion: "1.0", ServerWait: 10 * time.Second}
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
