package licraft

import (
	"os"
	"os/user"
	"strings"
)

// loginName is the default user of a job, without a Windows domain. It is empty if the account has no name.
func loginName() string {
	if account, err := user.Current(); err == nil {
		return account.Username[strings.LastIndex(account.Username, `\`)+1:]
	}
	if name := os.Getenv("LOGNAME"); name != "" {
		return name
	}
	return os.Getenv("USER")
}
