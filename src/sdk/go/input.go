package licraft

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"regexp"
	"strings"
	"unicode/utf16"
)

// What editors, mail programs and the clipboard add.
var (
	around    = regexp.MustCompile("[\\s\\p{Z}\\p{Cf}\\p{Pi}\\p{Pf}\u201e\"'`<>]")
	dashes    = regexp.MustCompile(`\p{Pd}`)
	lineBreak = regexp.MustCompile(`(^|[ \t]*[\r\n])[\s>\x{feff}]*`)
	notDigits = regexp.MustCompile(`^sha-?256(fingerprint=)?|[:-]`)
	pemBlock  = regexp.MustCompile(`-BEGINCERTIFICATE-+([^-]*)-+END`)
)

// pasted removes blanks and quotes.
func pasted(text string) string {
	return dashes.ReplaceAllString(around.ReplaceAllString(text, ""), "-")
}

func fingerprintDigits(text string) string {
	return notDigits.ReplaceAllString(strings.ToLower(pasted(text)), "")
}

// asUTF8 converts UTF-16 with a byte order mark, and returns any other file as it is.
func asUTF8(file []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(file) > 1 && order.Uint16(file) == 0xfeff {
			units := make([]uint16, len(file)/2)
			for i := range units {
				units[i] = order.Uint16(file[2*i:])
			}
			return []byte(string(utf16.Decode(units)))
		}
	}
	return file
}

// mailed returns a signed file as one line of UTF-8.
func mailed(file []byte) []byte { return lineBreak.ReplaceAll(asUTF8(file), nil) }

// pemCertificates reads PEM in any layout. pem.Decode skips what it cannot read, without an error.
func pemCertificates(text string) (all [][]byte, err error) {
	text = pasted(strings.NewReplacer(`\r`, "", `\n`, "").Replace(text))
	for _, block := range pemBlock.FindAllStringSubmatch(text, -1) {
		if der, err := base64.StdEncoding.DecodeString(block[1]); err == nil {
			all = append(all, der)
		}
	}
	if strings.Count(text, "--BEGIN") != len(all) || strings.Count(text, "--END") != len(all) {
		return nil, errors.New("a block of the PEM text is damaged, or is no certificate")
	}
	return all, nil
}
