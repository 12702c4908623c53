package licraft

// The state directory of a product that names none.

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// maxFileName is the length to which a name is cut, so that two fit into one file name.
const maxFileName = 64

var errNoHome = fail(CodeInvalid, "the default state directory: this user has no home directory; set Config.Folder")

var unsafeLetter = regexp.MustCompile(`[^-\w.]`)

// defaultFolder is for this product, user and host. Many hosts can share a home directory, but they cannot share seats.
func (c *Config) defaultFolder() (string, error) {
	home := stateHome()
	if !filepath.IsAbs(home) {
		return "", errNoHome
	}
	roots, err := c.roots()
	if err != nil {
		return "", err
	}
	folder := func(suffix string) string { return forThisHost(filepath.Join(home, "licraft", fileName(c.PID)+suffix)) }
	if len(roots) == 0 {
		return folder(""), nil
	}
	// Another vendor may have chosen the same product ID.
	fingerprints := roots.fingerprints()
	for _, root := range fingerprints {
		if marked := folder("-" + rootMark(root)); hasState(marked) {
			return marked, nil
		}
	}
	pinned := (&Config{Folder: folder("")}).storedState().Root
	if _, isOwn := roots[sha256.Sum256(pinned)]; pinned == nil || isOwn {
		return folder(""), nil
	}
	return folder("-" + rootMark(fingerprints[0])), nil
}

// forThisHost appends the host to the path of a product's directory.
func forThisHost(product string) string {
	named := product
	// A Mac changes its name with the network, and would lose its borrowed seats on the way.
	if host := hostName(); runtime.GOOS != "darwin" && host != "" {
		named += "@" + fileName(lowerASCII(host))
	}
	if machine := hostSubstitute(); machine != "" {
		return takeOver(product+"@"+machine, named)
	}
	return named
}

// fileName is a name that every file system takes. If that changes it, a hash keeps different names apart.
func fileName(name string) string {
	safe := unsafeLetter.ReplaceAllString(name, "_")
	safe = safe[:least(maxFileName, int64(len(safe)))]
	if safe == name && !strings.HasPrefix(name, ".") {
		return safe
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s-%x", safe, sum[:4])
}

func hasState(folder string) bool {
	_, err := os.Stat(filepath.Join(folder, stateFile))
	return err == nil
}
