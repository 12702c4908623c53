package licraft

import (
	"context"
	"encoding/json"
	"time"
)

const (
	maxRecords     = 500
	maxRecordBytes = 44000 // Leaves room for base64 and the other members in a body of 65,536 bytes.
)

type record struct {
	Sequence int64  `json:"sequence"`
	Tag      string `json:"tag"`
	Amount   int64  `json:"amount"`
	From     int64  `json:"from"`
	To       int64  `json:"to"`
}

type usage struct {
	Sequence   int64
	Records    []record
	Meters     []Meter
	NextReport int64 // Zero until the product has reported.
	PauseUntil int64
}

// Measure stores an amount that was used now. It writes to the disk, and waits only while another process is in a call.
func (a *Agent) Measure(tag string, amount int64) error { return a.MeasureDuring(tag, amount, 0) }

// MeasureDuring is Measure for a use of this length that ends now. It counts in the period in which it began.
func (a *Agent) MeasureDuring(tag string, amount int64, length time.Duration) error {
	if length < 0 {
		return fail(CodeInvalid, "the length of the use is negative; use 0 or more")
	}
	if err := validateCount(tag, amount); err != nil {
		return err
	}
	add := func() error {
		if a.config.Ephemeral {
			return fail(CodeInvalid, "a job or run cannot measure: it has no directory for the records; open an agent for them")
		}
		u, now := &a.state.Usage, a.now()
		u.Sequence++
		u.Records = append(u.Records, record{u.Sequence, tag, amount, most(0, now-length.Milliseconds()), now})
		return a.store()
	}
	return a.change(func() error { return a.inTurn(context.Background(), operation{work: add}) })
}

// Report sends the oldest usage records. Only the first report without a registration needs a token.
// Its default is that of the connection string.
func (a *Agent) Report(ctx context.Context, token string) error {
	return a.call(ctx, func() error { return a.report(ctx, token) })
}

func (a *Agent) report(ctx context.Context, token string) error {
	s := &a.state
	s.Usage.PauseUntil = a.now() + hour
	a.save()
	if s.Open != nil && s.Open.NewKey != nil {
		// Only the outcome tells which key the server has.
		if err := a.finish(ctx); err != nil {
			return err
		}
	}
	r, err := a.newReport(token)
	if err != nil {
		return err
	}
	ans, err := a.exchange(ctx, r, s.Key)
	if err != nil {
		return err
	}
	a.reported(ans, r.lastSequence())
	return nil
}

func (a *Agent) newReport(token string) (*request, error) {
	if isFirstContact := a.state.Instance == "" && a.state.Usage.NextReport == 0; isFirstContact {
		token = a.tokenOrDefault(token)
	}
	r, size := &request{Type: "report", Token: pasted(token), Records: []record{}}, 0
	for _, next := range a.state.Usage.Records {
		data, err := json.Marshal(next)
		if err != nil {
			return nil, cannotEncode(err)
		}
		if size += len(data) + 1; size > maxRecordBytes || len(r.Records) == maxRecords {
			break
		}
		r.Records = append(r.Records, next)
	}
	return r, nil
}

func (r *request) lastSequence() int64 {
	if len(r.Records) == 0 {
		return 0
	}
	return r.Records[len(r.Records)-1].Sequence
}

// reported deletes the acknowledged records. Those after last were not in the report.
func (a *Agent) reported(ans *answer, last int64) {
	u, counted := &a.state.Usage, map[int64]bool{}
	for _, sequence := range ans.Acknowledged {
		counted[sequence] = sequence <= last
	}
	var kept []record
	for _, r := range u.Records {
		if !counted[r.Sequence] {
			kept = append(kept, r)
		}
	}
	u.Records, u.Meters, u.NextReport, u.PauseUntil = kept, ans.Meters, ans.NextReport, a.now()+12*hour
	if a.state.Instance == "" {
		a.state.Owner = ans.owner
	}
	a.save()
}

func (a *Agent) reportDue() int64 {
	u, now := &a.state.Usage, a.now()
	pause := u.PauseUntil - now
	if pause > 13*hour {
		pause = 0 // It was set while the clock was ahead.
	}
	switch {
	case len(u.Records) > 0 && (a.state.Instance != "" || u.NextReport != 0):
		return pause
	case u.NextReport != 0:
		return most(pause, u.NextReport-day-now)
	}
	return never
}
