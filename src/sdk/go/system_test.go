package licraft

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTheBootHasAnID(t *testing.T) {
	if first, again := bootID(), bootID(); first == "" || first != again || SystemBoot() == 0 {
		t.Fatalf("%q, and then %q", first, again)
	}
}

// A backup or a virus scanner opens files, but is no agent.
func TestAnotherProgramHasTheFileOpen(t *testing.T) {
	always := func() error { return nil }
	path := filepath.Join(t.TempDir(), "größe 文")
	must(t, writeFile(path, 0, []byte("old"), always))
	other, err := os.Open(path)
	must(t, err)

	lock, err := lockFile(path, exclusiveLock)
	must(t, err)
	if _, err := lockFile(path, exclusiveLock); !errors.Is(err, errLocked) {
		t.Fatal("the second lock:", err)
	}
	must(t, lock.Close())

	time.AfterFunc(100*time.Millisecond, func() { other.Close() })
	must(t, writeFile(path, 0, []byte("new"), always))
	if data, err := readFile(path); string(data) != "new" {
		t.Fatal(string(data), err)
	}
}

func TestMissingLocksAreNotBlamedOnPermissions(t *testing.T) {
	noLocks := lockCallError{errors.New("no locks available")}
	for advice, cause := range map[string]error{"supports file locks": noLocks, "the permissions": os.ErrPermission} {
		if err := cannotLock("lock", cause); !strings.HasSuffix(err.Error(), advice) {
			t.Error(err)
		}
	}
}
