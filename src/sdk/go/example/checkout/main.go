// Checkout is the smallest product. It reads the connection string from LICRAFT_CONNECTION.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	licraft "licraft.example/agent"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: LICRAFT_CONNECTION=licraft://... checkout FOLDER")
	}
	config := licraft.Config{Folder: os.Args[1], PID: "EXAMPLE-GO", SoftwareVersion: "1.0"}
	seat, err := licraft.Checkout(context.Background(), config, map[string]int64{"ESSENTIAL": 1}, time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	defer seat.Close()
	fmt.Println("ESSENTIAL:", seat.Agent().Count("ESSENTIAL"))
}
