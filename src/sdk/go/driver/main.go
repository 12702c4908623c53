// Driver connects the agent to the conformance run. See ../../conformance/README.md.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	licraft "licraft.example/agent"
)

func main() {
	config, clockFile := configure(os.Args[1:])
	agent, err := licraft.Open(withShiftedClocks(config, clockFile))
	check(err)
	checkout := &scope{config: config, lastError: &licraft.Error{}}
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		value, err := run(context.Background(), agent, checkout, input.Text())
		var failure *licraft.Error
		switch {
		case errors.As(err, &failure):
			checkout.lastError = failure
			fmt.Println("error", failure.Code, strings.ReplaceAll(err.Error(), "\n", " "))
		case err != nil:
			fmt.Println("error driver", err)
		case value == "":
			fmt.Println("ok")
		default:
			fmt.Println("ok", value)
		}
	}
	check(input.Err())
	check(checkout.end())
	check(agent.Close())
}

func configure(arguments []string) (config licraft.Config, clockFile string) {
	args := map[string]string{"timeout_ms": "0", "server_wait_ms": "0"}
	for _, argument := range arguments {
		name, value, _ := strings.Cut(argument, "=")
		args[name] = value
	}
	config = licraft.Config{
		Connection: args["connection"], Clock: licraft.SystemClock, Boot: licraft.SystemBoot(),
		Folder: args["folder"], URLs: list(args["url"]), CA: args["ca"], Root: args["root"], Proxy: args["proxy"],
		PID: args["pid"], SN: args["sn"], ProductType: args["product_type"], SoftwareVersion: args["software_version"],
		HostName: args["host_name"], User: args["user"], Label: args["label"], Devices: devices(args["devices"]),
		Timeout:     time.Duration(number(args["timeout_ms"])) * time.Millisecond,
		ServerWait:  time.Duration(number(args["server_wait_ms"])) * time.Millisecond,
		ReleaseDate: args["release_date"], RequireProof: args["require_proof"] == "true", Ephemeral: args["ephemeral"] == "true",
		NoEnforce:   args["enforce"] == "false",
		NoLoginName: args["send_login_name"] == "false", NoHostName: args["send_host_name"] == "false",
	}
	if sender := devices(args["device"]); len(sender) > 0 {
		config.Device = &sender[0]
	}
	return config, args["clock"]
}

func withShiftedClocks(config licraft.Config, path string) licraft.Config {
	if path == "" {
		return config
	}
	shifts := func() (wall, uptime time.Duration, boot int64) {
		text, err := os.ReadFile(path)
		check(err)
		_, err = fmt.Sscan(string(text), &wall, &uptime, &boot)
		check(err)
		return wall * time.Millisecond, uptime * time.Millisecond, boot
	}
	_, _, bootShift := shifts()
	config.Boot += uint64(bootShift)
	realClock := config.Clock
	config.Clock = func() (time.Time, time.Duration, error) {
		wallShift, uptimeShift, _ := shifts()
		wall, uptime, err := realClock()
		return wall.Add(wallShift), uptime + uptimeShift, err
	}
	return config
}

// scope is the checkout of the driver.
type scope struct {
	config licraft.Config
	seat   *licraft.Seat

	lastError *licraft.Error // Of any command.
}

// in is the Config with the state directory of a command.
func (s *scope) in(folder string) licraft.Config {
	config := s.config
	if config.Folder = folder; folder == "-" {
		config.Folder = ""
	}
	return config
}

// starter is Checkout or StartCheckout.
type starter func(context.Context, licraft.Config, map[string]int64, time.Duration) (*licraft.Seat, error)

func (s *scope) begin(ctx context.Context, start starter, folder, arguments string) (err error) {
	if err := s.end(); err != nil {
		return err
	}
	s.config = s.in(folder)
	limit, licenses, _ := strings.Cut(arguments, " ")
	s.seat, err = start(ctx, s.config, counts(licenses), time.Duration(number(limit))*time.Millisecond)
	return err
}

// holder is the agent of the open checkout, or else that of the driver.
func (s *scope) holder(agent *licraft.Agent) *licraft.Agent {
	if s.seat != nil {
		return s.seat.Agent()
	}
	return agent
}

// nest opens and closes a second checkout. All commands run in one goroutine, so it is nested in the first.
func (s *scope) nest(ctx context.Context, licenses string) error {
	inner, err := licraft.Checkout(ctx, s.config, counts(licenses), 0)
	if err != nil {
		return err
	}
	return inner.Close()
}

func (s *scope) isReclaimed() bool {
	for _, denial := range s.seat.Status().Refused {
		if denial.Code == licraft.CodeSeatReclaimed {
			return true
		}
	}
	return false
}

func (s *scope) end() error {
	seat := s.seat
	if s.seat = nil; seat == nil {
		return nil
	}
	return seat.Close()
}

func run(ctx context.Context, agent *licraft.Agent, checkout *scope, line string) (any, error) {
	command, rest, _ := strings.Cut(line, " ")
	first, others, _ := strings.Cut(rest, " ")
	switch command {
	case "register":
		return "", agent.Register(ctx, rest)
	case "checkout":
		return "", checkout.begin(ctx, licraft.Checkout, first, others)
	case "checkout-start":
		return "", checkout.begin(ctx, licraft.StartCheckout, first, others)
	case "notices":
		return strings.Join(checkout.seat.Notices(), " | "), nil
	case "machine-code":
		return licraft.MachineCode()
	case "available":
		return availability(licraft.Available(ctx, checkout.in(first)))
	case "checkout-available":
		return availability(checkout.seat.Available(ctx))
	case "nested":
		return "", checkout.nest(ctx, rest)
	case "ensure":
		return "", checkout.seat.Ensure(ctx)
	case "checkout-borrow":
		return "", checkout.seat.Borrow(ctx, int(number(rest)))
	case "idle":
		checkout.seat.Idle()
		return "", nil
	case "reclaimed":
		return checkout.isReclaimed(), nil
	case "held":
		return checkout.seat != nil && checkout.seat.Held(), nil
	case "checkin":
		return "", checkout.end()
	case "request":
		return "", agent.Request(ctx, counts(rest))
	case "borrow":
		return "", agent.Borrow(ctx, int(number(first)), counts(others))
	case "queue":
		return "", agent.Queue(ctx, time.Duration(number(first))*time.Millisecond, counts(others))
	case "wait":
		return "", agent.Wait(ctx, time.Duration(number(first))*time.Millisecond, counts(others))
	case "place":
		return agent.Status().Place, nil
	case "return-seats":
		return "", agent.ReturnSeats(ctx)
	case "renew-key":
		return "", agent.RenewKey(ctx)
	case "deregister":
		return "", agent.Deregister(ctx)
	case "measure":
		tag, amount, _ := strings.Cut(first, "=")
		if others != "" {
			return "", agent.MeasureDuring(tag, number(amount), time.Duration(number(others))*time.Second)
		}
		return "", agent.Measure(tag, number(amount))
	case "report":
		return "", agent.Report(ctx, rest)
	case "maintain":
		return "", agent.Maintain(ctx)
	case "run": // Not part of the conformance run.
		go agent.Run(ctx)
		return "", nil
	case "cancel": // Nor is this: a wait that is cancelled after this time.
		short, cancel := context.WithTimeout(ctx, time.Duration(number(first))*time.Millisecond)
		defer cancel()
		return agent.Wait(short, time.Hour, counts(others)) != nil, nil
	case "due":
		return agent.Due().Milliseconds(), nil
	case "count":
		return checkout.holder(agent).Count(rest), nil
	case "attribute":
		return checkout.holder(agent).Status().Licenses[first].Attributes[others], nil
	case "license":
		if license, ok := checkout.holder(agent).Status().Licenses[first]; ok {
			return member(license, others), nil
		}
		return "", nil
	case "cause":
		for _, denial := range agent.Status().Refused {
			if denial.Tag == rest {
				return denial.Cause, nil
			}
		}
		return "", nil
	case "error-cause":
		return checkout.lastError.Cause, nil
	case "needs-connection":
		return errors.Is(checkout.lastError, licraft.ErrNoConnection), nil
	case "outage":
		return agent.Status().Outage, nil
	case "may-restrict":
		return checkout.holder(agent).Status().MayRestrict(), nil
	case "reads-only":
		return agent.Status().ReadsOnly, nil
	case "storage-failure":
		return agent.Status().StorageFailure, nil
	case "state":
		return checkout.holder(agent).Status().State, nil
	case "export":
		file, err := export(ctx, agent, others)
		if err != nil {
			return "", err
		}
		return "", os.WriteFile(first, file, 0o600)
	case "import":
		file, err := os.ReadFile(rest)
		if err != nil {
			return "", err
		}
		return "", agent.Import(ctx, file)
	}
	return "", fmt.Errorf("the command %q is unknown; see the README of the conformance run", command)
}

func availability(licenses []licraft.Availability, err error) (string, error) {
	var words []string
	for _, license := range licenses {
		words = append(words, fmt.Sprintf("%s=%d/%d", license.Tag, license.Free, license.Owned))
	}
	return strings.Join(words, " "), err
}

func member(license licraft.License, name string) string {
	switch {
	case name == "paidUntil":
		return date(license.PaidUntil)
	case name == "validUntil":
		return date(license.ValidUntil)
	case license.Stopped != "":
		return string(license.Stopped)
	case license.InCompliance:
		return "In Compliance"
	}
	return "Out of Compliance"
}

func date(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.UTC().Format(time.RFC3339)
}

func export(ctx context.Context, agent *licraft.Agent, line string) ([]byte, error) {
	command, rest, _ := strings.Cut(line, " ")
	switch command {
	case "register":
		return agent.ExportRegister(ctx, rest)
	case "borrow":
		days, licenses, _ := strings.Cut(rest, " ")
		return agent.ExportBorrow(ctx, int(number(days)), counts(licenses))
	case "deregister":
		return agent.ExportDeregister(ctx)
	case "renew-id":
		return agent.ExportRenewID(ctx)
	case "report":
		return agent.ExportReport(ctx, rest)
	}
	return nil, fmt.Errorf("cannot export %q; use register, borrow, renew-id, deregister or report", command)
}

func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

func devices(text string) (found []licraft.Device) {
	for _, device := range list(text) {
		pid, sn, _ := strings.Cut(device, ":")
		found = append(found, licraft.Device{PID: pid, SN: sn})
	}
	return found
}

func counts(text string) map[string]int64 {
	found := map[string]int64{}
	for _, pair := range strings.Fields(text) {
		tag, count, _ := strings.Cut(pair, "=")
		found[tag] = number(count)
	}
	return found
}

func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	check(err)
	return n
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
