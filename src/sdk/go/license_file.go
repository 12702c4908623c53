package licraft

// The format of a license file: what central has sold for one machine. proto/license-file.md defines it.

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

const (
	// It differs from that of a proof, which is for any machine of an account.
	licenseFileTyp = "licraft-license+jws"
	maxLicenseFile = 1 << 20
	// In place of a machine code, in the files of a test root.
	anyMachine = "any"

	blockBegin = "BEGIN LICRAFT LICENSE"
	blockEnd   = "END LICRAFT LICENSE"
)

// block is a part of a license file, which the central of root has signed.
type block struct {
	Customer, Machine string
	Issued            int64
	Licenses          []soldLicense

	id   string // A hash of its content.
	root fingerprint
}

// soldLicense is a license of a block. Its proof has only the tag, the policy and the terms.
type soldLicense struct {
	Name string
	proof
}

// readBlock is a block, or why it is damaged.
type readBlock struct {
	*block
	damage error
}

// readBlocks returns at least one result.
func readBlocks(file []byte) (blocks []readBlock) {
	text := string(asUTF8(file))
	if strings.IndexFunc(text, func(letter rune) bool { return letter < '\t' }) >= 0 {
		return []readBlock{{damage: errors.New("it is not a text file")}}
	}
	if !strings.Contains(text, blockBegin) {
		return []readBlock{{damage: fmt.Errorf("it has no line %q", blockBegin)}}
	}
	for _, afterBegin := range strings.Split(text, blockBegin)[1:] {
		verified, err := verifyBlock(afterBegin)
		blocks = append(blocks, readBlock{verified, err})
	}
	return blocks
}

func verifyBlock(afterBegin string) (*block, error) {
	body, _, hasEnd := strings.Cut(afterBegin, blockEnd)
	if !hasEnd {
		return nil, errors.New("its end is missing")
	}
	compact, err := base64.RawStdEncoding.Strict().DecodeString(strings.Map(onlyBase64, body))
	if err != nil {
		return nil, err
	}
	b := &block{}
	e, err := openCompact(string(compact), b)
	if err != nil {
		return nil, err
	}
	chain := e.header.X5c
	if len(chain) != 3 {
		return nil, errors.New("its chain must have three certificates")
	}
	root, err := x509.ParseCertificate(chain[2])
	if err != nil {
		return nil, err
	}
	if err := e.checkCentral(licenseFileTyp, chain[:2], root, b.Issued); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(e.payload)
	b.id = hex.EncodeToString(sum[:16])
	b.root = sha256.Sum256(root.Raw)
	return b, nil
}

// onlyBase64 drops what mail programs add when they quote and rewrap text.
func onlyBase64(letter rune) rune {
	isLetter := 'A' <= letter && letter <= 'Z' || 'a' <= letter && letter <= 'z'
	if isLetter || '0' <= letter && letter <= '9' || letter == '+' || letter == '/' {
		return letter
	}
	return -1
}

// isFor takes an empty code for a machine without an ID.
func (b *block) isFor(machineCode string) bool {
	return b.Machine == anyMachine || machineCode != "" && b.Machine == machineCode
}

func (b *block) needsClockRecord() bool {
	for i := range b.Licenses {
		if len(b.Licenses[i].stops()) > 0 {
			return b.Machine != anyMachine
		}
	}
	return false
}

// license is nil if the block does not name it.
func (b *block) license(tag string) *soldLicense {
	for i := range b.Licenses {
		if b.Licenses[i].Tag == tag {
			return &b.Licenses[i]
		}
	}
	return nil
}

// usable is the highest count at a time. Nobody could count overage, so the policy's tolerance does not apply.
func (l *soldLicense) usable(at int64) int64 { return l.usableTerms(at).peak(0, at) }

// stops are the ends of the grace periods.
func (l *soldLicense) stops() (stops []int64) {
	for _, t := range l.Terms {
		if !t.isEmpty() && t.End != nil {
			stops = append(stops, l.stop(t))
		}
	}
	return stops
}

// nextStart is the start of the next term, or forever.
func (l *soldLicense) nextStart(at int64) int64 {
	next := forever
	for _, t := range l.Terms {
		if !t.isEmpty() && t.Start > at {
			next = least(next, t.Start)
		}
	}
	return next
}
