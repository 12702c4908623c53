package licraft

import (
	"bytes"
	"context"
)

// maxFiles limits how many exported requests of one type can still be answered.
const maxFiles = 32

// exported is a request in a file.
type exported struct {
	Type, Hash   string
	WithToken    bool
	Written      int64
	LastSequence int64
}

// ExportRegister is Register by file. An administrator answers the bytes, and Import takes the answer.
func (a *Agent) ExportRegister(ctx context.Context, token string) ([]byte, error) {
	if skipped := locked(a, func() error { return a.allSkipped }); skipped != nil && pasted(token) == "" {
		return nil, skipped
	}
	token = locked(a, func() string { return a.tokenOrDefault(token) })
	return a.export(ctx, &request{Type: "register", Token: token})
}

// ExportBorrow is Borrow by file. What it gives back ends at once.
func (a *Agent) ExportBorrow(ctx context.Context, days int, licenses map[string]int64) ([]byte, error) {
	return a.export(ctx, locked(a, func() *request { return a.authorize(licenses, &days) }))
}

// ExportRenewID asks by file for a new ID certificate. Use it from Status.RenewID on.
func (a *Agent) ExportRenewID(ctx context.Context) ([]byte, error) {
	return a.export(ctx, &request{Type: "renew-id"})
}

// ExportDeregister is Deregister by file.
func (a *Agent) ExportDeregister(ctx context.Context) ([]byte, error) {
	return a.export(ctx, &request{Type: "deregister"})
}

// ExportReport is Report by file. It has two answers: import both.
func (a *Agent) ExportReport(ctx context.Context, token string) ([]byte, error) {
	return a.export(ctx, &request{Type: "report", Token: token})
}

func (a *Agent) export(ctx context.Context, given *request) (file []byte, err error) {
	given.ByFile = true
	err = a.call(ctx, func() (err error) {
		r := given
		switch open := a.blocker(r); {
		case r.Type == "report":
			r, err = a.newReport(r.Token)
		case open == nil:
			r, err = a.beginByFile(*r)
		case open.Type == r.Type:
			r = open
		default:
			err = fail(CodeInvalid, "cannot export %s: %s has no answer yet; import that answer first", r.Type, open.Type)
		}
		if err != nil {
			return err
		}
		body, hash, err := a.encode(r, a.state.Key)
		if err != nil {
			return err
		}
		a.state.addFile(exported{r.Type, hash, r.Token != "", a.tick(), r.lastSequence()})
		if err = a.store(); err == nil {
			file = body
		}
		return err
	})
	return file, err
}

// beginByFile opens a copy of r that has the licenses of all processes.
func (a *Agent) beginByFile(r request) (*request, error) {
	if err := r.validate(); err != nil {
		return nil, err
	}
	if r.Type != "authorize" {
		return &r, a.begin(&r)
	}
	if err := a.checkReturn(&r); err != nil {
		return nil, err
	}
	return &r, a.withClaim(claim{Kind: claimRequested, Licenses: r.Licenses}, func(total counts) error {
		r.Licenses = total
		return a.begin(&r)
	})
}

func (s *state) addFile(added exported) {
	files, same := []exported{added}, 1
	for _, f := range s.Files {
		if f.Type == added.Type {
			if same++; same > maxFiles {
				continue
			}
		}
		files = append(files, f)
	}
	s.Files = files
}

// dropFiles forgets the files of a request that is answered or overtaken. Reports have no order, so they stay.
func (s *state) dropFiles() {
	var reports []exported
	for _, f := range s.Files {
		if f.Type == "report" {
			reports = append(reports, f)
		}
	}
	s.Files = reports
}

// Import takes the answer to an exported request.
func (a *Agent) Import(ctx context.Context, file []byte) error {
	file = mailed(file)
	var claim struct{ Request string }
	if _, err := decode(file, &claim); err != nil {
		if bytes.HasPrefix(file, []byte("{")) && bytes.Count(file, []byte("{")) > bytes.Count(file, []byte("}")) {
			return fail(CodeInvalid, "the file is incomplete: it is cut short; copy the whole file again")
		}
		return fail(CodeInvalid, "the file is no signed answer: %w; use the file from the administrator", err)
	}
	return a.call(ctx, func() error {
		for _, f := range a.state.Files {
			r := a.state.pending()
			if f.Type == "report" {
				r = &request{Type: "report"}
			}
			if f.Hash == claim.Request && r != nil && r.Type == f.Type {
				return a.take(file, f, r)
			}
		}
		return fail(CodeInvalid, "no request waits for this file: it is imported, overtaken or for another product; export a new request")
	})
}

func (a *Agent) take(file []byte, f exported, r *request) error {
	ans, err := a.check(file, r, f.Hash, f.WithToken)
	if err != nil {
		return fail(CodeInvalid, "the answer is not valid: %w; ask the administrator to answer the request again", err)
	}
	ans.byFile = true
	// The server has signed between the export and now.
	if now := a.tick(); ans.Time < f.Written || ans.Time > now {
		a.setTime(ans.Time + most(0, now-f.Written))
	}
	switch err := a.learn(ans); {
	case details(err).Signed && r.Type != "report":
		return a.refuse(r, err)
	case err != nil:
		return err
	case r.Type == "report":
		a.reported(ans, f.LastSequence)
	default:
		a.accept(r, ans)
	}
	return nil
}
