// Example is the smallest product. One that keeps running also starts `go agent.Run(ctx)`.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	licraft "licraft.example/agent"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: VENDOR_ROOT=... example FOLDER URL CA TOKEN")
	}
	ctx := context.Background()
	agent, err := licraft.Open(licraft.Config{
		Folder: os.Args[1], URLs: strings.Split(os.Args[2], ","), CA: os.Args[3],
		PID: "EXAMPLE-GO", SN: "1", ProductType: "Example", SoftwareVersion: "1.0",
		// A real product has its vendor root built in, so that no customer can replace it.
		Root: os.Getenv("VENDOR_ROOT"),
	})
	check(err)
	if agent.Status().State == licraft.Unregistered {
		check(agent.Register(ctx, os.Args[4]))
	}
	check(agent.Request(ctx, map[string]int64{"ESSENTIAL": 1}))
	fmt.Println("ESSENTIAL:", agent.Count("ESSENTIAL"))
	check(agent.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
