package licraft

// The hash by which a license per device counts machines. proto/product.md defines it.

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"runtime"
	"strings"
)

// defaultSNBytes is the length of a random serial number, which is stored in hexadecimal digits.
const defaultSNBytes = 8

func defaultSN() (string, error) {
	serial, err := random(defaultSNBytes)
	return hex.EncodeToString(serial), err
}

// describeMachine returns the ID and the name of the machine on two lines, or nothing. Clones of a disk image have the
// same ID, but different names.
func describeMachine(hidesHost bool) string {
	id := strings.ReplaceAll(strings.TrimSpace(machineID()), "-", "")
	if strings.Trim(id, "0123456789abcdefABCDEF") != "" {
		id = ""
	}
	// A Mac's ID belongs to its hardware, and its name changes with the network.
	if runtime.GOOS == "darwin" && id != "" {
		return id + "\n"
	}
	host, err := os.Hostname()
	// Without a secret ID, the name could be guessed from the hash.
	if err != nil || !isName(host) || id == "" && hidesHost {
		return ""
	}
	return id + "\n" + host
}

// machineHash is empty if the product has its own serial number. It differs for each vendor, so it cannot link their
// products.
func (a *Agent) machineHash() string {
	if a.machine == "" || a.state.Root == nil || a.hasOwnSN() {
		return ""
	}
	text := fmt.Sprintf("licraft machine\n%x\n%s", sha256.Sum256(a.state.Root), a.machine)
	sum := sha256.Sum256([]byte(lowerASCII(text)))
	return hex.EncodeToString(sum[:16])
}

// hasOwnSN also knows a serial number that only an earlier process has set.
func (a *Agent) hasOwnSN() bool {
	if a.config.Ephemeral {
		return false
	}
	serial, err := hex.DecodeString(a.state.UDI.SN)
	looksRandom := err == nil && len(serial) == defaultSNBytes
	return a.config.SN != "" || a.state.HasOwnSN || !looksRandom
}

// lowerASCII leaves other letters alone, so that all SDKs get the same result.
func lowerASCII(text string) string {
	return strings.Map(func(letter rune) rune {
		if 'A' <= letter && letter <= 'Z' {
			return letter - 'A' + 'a'
		}
		return letter
	}, text)
}
