//go:build linux || darwin

package licraft

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
)

// openPrivate opens or creates a file for writing. The flag is 0 or os.O_EXCL.
func openPrivate(path string, flag int) (*os.File, error) {
	// NFS grants a shared lock only on a file that is open for reading.
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|flag, 0o600)
}

var ownFile = regexp.MustCompile(`^(state\.json(\.new(-\d+)?)?|lock|mutex|turn|leases|run\.lock|borrowed-\d+|process-\d+(\.lock)?)$`)

// makePrivate closes a directory of this user to others, unless it also serves another purpose, as /tmp or a home
// directory does. A read-only disk must not stop the product, and the files are private anyway, so it never fails.
func makePrivate(directory string) {
	info, err := os.Stat(directory)
	if err != nil || info.Mode()&0o077 == 0 || info.Mode()&os.ModeSticky != 0 {
		return
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() {
		return
	}
	entries, err := os.ReadDir(directory)
	if err != nil {
		return
	}
	for _, entry := range entries {
		if !ownFile.MatchString(entry.Name()) {
			return
		}
	}
	_ = os.Chmod(directory, info.Mode()&0o700)
}

func readFile(path string) ([]byte, error) { return os.ReadFile(path) }

func removeFile(path string) error { return os.Remove(path) }

// loginName has no Windows domain. A static binary cannot look up users of LDAP or NIS, so the environment is the
// fallback. The user of a container may have only a number.
func loginName() string {
	accountName := ""
	if account, err := user.Current(); err == nil {
		accountName = account.Username[strings.LastIndex(account.Username, `\`)+1:]
	}
	for _, name := range []string{accountName, os.Getenv("LOGNAME"), os.Getenv("USER"), os.Getenv("USERNAME")} {
		if isName(name) {
			return name
		}
	}
	return fmt.Sprintf("uid-%d", os.Geteuid())
}

func lockFile(path string, mode lockMode) (*os.File, error) {
	file, err := openPrivate(path, 0)
	if err != nil {
		return nil, err
	}
	how := syscall.LOCK_SH
	if mode == exclusiveLock {
		how = syscall.LOCK_EX
	}
	if err := syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB); err != nil {
		if err == syscall.EWOULDBLOCK {
			err = errLocked
		}
		return nil, closeAfter(file, lockCallError{err})
	}
	return file, nil
}

// unlockFile does not leave this to Close, because a child process that is just starting shares the file.
func unlockFile(file *os.File) error { return syscall.Flock(int(file.Fd()), syscall.LOCK_UN) }

// bootNumber takes the first 12 hexadecimal digits.
func bootNumber(id string) (uint64, error) {
	digits := strings.ReplaceAll(id, "-", "")
	return strconv.ParseUint(digits[:least(12, int64(len(digits)))], 16, 64)
}

func replaceFile(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	folder, err := os.Open(filepath.Dir(to))
	if err != nil {
		return err
	}
	return closeAfter(folder, folder.Sync())
}
