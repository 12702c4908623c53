# shellcheck shell=bash
# A vendor's keyring, and a customer's commands that verify signatures.
# shellcheck source=tests/suites/package/common.sh
source tests/suites/package/common.sh
top=$PWD
export GNUPGHOME=$work/gnupg
mkdir -m 700 "$GNUPGHOME"
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT
# shellcheck disable=SC2034 # the tests use it
debsig=(debsig-verify --policies-dir "$work/policies" --keyrings-dir "$work/keyrings")
rpmkeys=(rpmkeys --dbpath "$work/rpmdb")

# new_key NAME ALGORITHM USAGE [OPTIONS OF GPG...]: prints its fingerprint.
new_key() {
    gpg --batch --passphrase '' --status-fd 1 "${@:4}" --quick-generate-key "$1@example.com" "$2" "$3" |
        awk '$2 == "KEY_CREATED" { print $4 }'
}

# trust FINGERPRINT: installs ./signing-key.asc as docs/install.md says.
trust() {
    mkdir -p "$work"/{policies,keyrings}/"$1"
    keyring=$work/keyrings/$1/vendor.gpg
    gpg --dearmor <signing-key.asc >"$keyring"
    sed -n "/^<Policy/,/^<.Policy/{s/FINGERPRINT/$1/;p}" "$top/docs/install.md" >"$work/policies/$1/vendor.pol"
    "${rpmkeys[@]}" --import signing-key.asc
}
