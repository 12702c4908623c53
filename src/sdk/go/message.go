package licraft

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
)

var base64url = base64.RawURLEncoding

type object map[string]any

// optional sets a member unless its text is empty.
func (o object) optional(name, text string) {
	if text != "" {
		o[name] = text
	}
}

type jws struct {
	Protected string `json:"protected"`
	Payload   string `json:"payload"`
	Signature string `json:"signature"`

	Proofs     json.RawMessage `json:"proofs,omitempty"`
	Authorized json.RawMessage `json:"authorized,omitempty"`
}

func (j jws) signedBytes() []byte { return []byte(j.Protected + "." + j.Payload) }

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return base64url.EncodeToString(sum[:])
}

func random(length int) ([]byte, error) {
	data := make([]byte, length)
	if _, err := rand.Read(data); err != nil {
		return nil, fail(CodeStorage, "cannot get random bytes: %w; let the product use the system's source", err)
	}
	return data, nil
}

func newKey() (ed25519.PrivateKey, error) {
	seed, err := random(ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

func jwk(key ed25519.PrivateKey) object {
	return object{"kty": "OKP", "crv": "Ed25519", "x": base64url.EncodeToString(key.Public().(ed25519.PublicKey))}
}

func cannotEncode(err error) error {
	return fail(CodeStorage, "cannot encode the request: %w; tell the vendor of the product", err)
}

// seal makes the body of one attempt. The answer must name the hash.
func seal(header, payload object, sign func([]byte) []byte) (body []byte, hash string, err error) {
	nonce, err := random(18)
	if err != nil {
		return nil, "", err
	}
	payload["protocol"], payload["nonce"] = 1, base64url.EncodeToString(nonce)
	var parts [2][]byte
	for i, part := range []object{header, payload} {
		if parts[i], err = json.Marshal(part); err != nil {
			return nil, "", cannotEncode(err)
		}
	}
	message := jws{Protected: base64url.EncodeToString(parts[0]), Payload: base64url.EncodeToString(parts[1])}
	message.Signature = base64url.EncodeToString(sign(message.signedBytes()))
	if body, err = json.Marshal(message); err != nil {
		return nil, "", cannotEncode(err)
	}
	return body, digest(parts[1]), nil
}

// encode makes one attempt of r.
func (a *Agent) encode(r *request, key ed25519.PrivateKey) (body []byte, hash string, err error) {
	s, payload := &a.state, a.payload(r)
	if r.Type == "register" || r.Type == "renew-id" {
		csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, s.keyAfter(r))
		if err != nil {
			return nil, "", cannotEncode(err)
		}
		payload["csr"] = csr
		if r.Type == "register" && r.NewKey != nil {
			key = r.NewKey
			payload["former_key"] = keyProof(s.Key, csr)
		}
		if r.Type == "register" && a.registersAsRunOf() {
			payload["run_of"] = object{"instance": a.parent.Instance, "key": keyProof(a.parent.Key, csr)}
		}
	}
	header := object{"alg": "EdDSA", "typ": "licraft-request+jws", "jwk": jwk(key)}
	if r.Type != "register" && r.Type != "report" && r.Token == "" {
		header.optional("kid", s.Instance)
	}
	return seal(header, payload, func(data []byte) []byte { return ed25519.Sign(key, data) })
}

func (a *Agent) payload(r *request) object {
	s, c := &a.state, &a.config
	p := object{"type": r.Type, "time": most(0, a.tick()), "can": []string{"addresses", "borrow", "chain", "proof", "reports", "seats"}}
	if len(s.Chain) > 0 && r.Token == "" {
		p["signer"] = digest(s.Chain[0])
	}
	switch r.Type {
	case "time":
		if r.Token != "" {
			p["token_hash"] = digest([]byte(r.Token))
		}
	case "register", "report":
		p["udi"], p["product_type"] = s.UDI, c.ProductType
		p.optional("host_name", c.HostName)
		p.optional("token", r.Token)
	default:
		p["number"] = s.Number
		p.optional("link", s.Link)
		if c.Device != nil {
			p["device"] = Device{PID: c.Device.PID, SN: c.Device.SN}
		}
	}
	if answerTypes[r.Type] == "authorized" {
		p.optional("software_version", a.sharedRelease().Version)
		a.addTerms(p)
		if r.Type == "authorize" {
			a.addReleases(p, r.Licenses)
		} else {
			a.addReleases(p, a.wanted())
		}
		a.addRunLicenses(p)
		if a.isAlone {
			p["alone"] = true
		}
	}
	switch r.Type {
	case "report":
		p["records"] = r.Records
	case "register":
		p["software_version"] = a.sharedRelease().Version
		if c.Ephemeral {
			p["ephemeral"], p["must_understand"] = true, []string{"ephemeral"}
			a.addRunLicenses(p)
			if !a.registersAsRunOf() {
				p["token"], p["known_addresses"] = a.jobToken, a.givenAddresses()
			}
		} else if r.Token == "" {
			p["certificate"] = s.Certificate
		}
		if len(c.Devices) > 0 {
			p["devices"] = c.Devices
		}
		if r.carried != nil {
			carried := object{}
			a.addWish(carried, r.carried)
			a.addTerms(carried)
			p["authorize"] = carried
		}
	case "authorize":
		a.addWish(p, r)
		if valid := a.validSeats(); len(valid) > 0 {
			p["seats"] = countList(valid)
		}
		if r.EndsBorrowing {
			p["end_borrowing"] = true
		}
		if r.BorrowDays != nil {
			p["borrow_days"], p["must_understand"] = *r.BorrowDays, []string{"borrow"}
		} else if p["wait"] != nil {
			p["must_understand"] = []string{"wait"}
		}
	}
	return p
}

// addWish sets the fields that say what an "authorize" asks for, and for whom.
func (a *Agent) addWish(p object, r *request) {
	p["licenses"] = countList(r.Licenses)
	p.optional("user", r.User)
	p.optional("label", r.Label)
	a.addMachine(p)
	if a.withdrawsHost() {
		p["host"] = ""
	} else if a.sendsHost {
		p.optional("host", a.config.HostName)
	}
	if r.BorrowDays == nil && (a.queue.Waits || r.Waits) {
		p["wait"] = true
		if a.waitsSeparately() {
			p["separately"] = true
		}
	}
}

// addTerms sets the fields with which the server applies the terms of a license.
func (a *Agent) addTerms(p object) {
	p.optional("release_date", a.sharedRelease().Date)
	if a.enforces {
		p["enforce"] = true
	}
}

func countList(licenses counts) []object {
	list := []object{}
	for _, tag := range licenses.sortedTags() {
		list = append(list, object{"tag": tag, "count": licenses[tag]})
	}
	return list
}

// answer has the members of all types of answers.
type answer struct {
	Type, Request  string
	Time, Number   int64
	ConfirmedTime  *int64 `json:"confirmed_time"`
	Status         any    // A text in a grant, a number in a refusal.
	Code, Detail   string
	Ignored        []string
	MustUnderstand []string `json:"must_understand"`
	Instance, Link string
	Repeated       bool
	Place          int64
	ByRun          []string `json:"by_run"`
	Certificate    []byte
	SeatKey        string `json:"seat_key"`
	Acknowledged   []int64
	NextReport     int64 `json:"next_report"`
	Meters         []Meter
	CAUpdate       *caUpdate `json:"tls_ca"`
	owner
	grant
	whereabouts

	from      trust // Who has signed it.
	sent      int64 // The uptime at which the attempt was sent.
	body      []byte
	proofs    map[string]*proof
	byFile    bool
	seatKey   []byte
	renewIDAt int64

	carried    *request // What the attempt of a registration has carried, or nil.
	authorized []byte   // The response to that. It is not verified.
}

type owner struct {
	Account          string
	VirtualAccount   string `json:"virtual_account"`
	ExportControlled bool   `json:"export_controlled"`
}

type grant struct {
	Licenses    []granted
	Refused     []Refusal
	Expires     int64
	NextContact int64 `json:"next_contact"`
	EnforceFrom int64 `json:"enforce_from"`
}

type granted struct {
	Tag, Name, Status string
	Count             int64
	Attributes        map[string]string
	LeaseSeconds      int64  `json:"lease_seconds"`
	BorrowedUntil     int64  `json:"borrowed_until"`
	PaidUntil         *int64 `json:"paid_until"`
	ValidUntil        *int64 `json:"valid_until"`
}

var answerTypes = map[string]string{
	"register": "registered", "authorize": "authorized", "renew-authorization": "authorized",
	"renew-id": "id-renewed", "deregister": "deregistered", "report": "reported", "time": "time",
}

// understood tells if the agent knows an optional part or a member.
func understood(name string) bool {
	switch name {
	case "borrow", "chain", "proof", "reports", "seats", "type", "protocol", "request", "time", "can", "must_understand",
		"ignored", "instance", "number", "repeated", "account", "virtual_account", "export_controlled", "certificate",
		"status", "licenses", "authorized", "next_contact", "expires", "enforce_from", "refused", "link", "seat_key",
		"code", "title", "detail", "acknowledged", "waiting", "next_report", "meters", "place", "tls_ca",
		"addresses", "generation", "cluster", "by_run":
		return true
	}
	return false
}
