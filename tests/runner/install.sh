# shellcheck shell=bash
# Installs what tests/run needs. All but Debian's packages goes into target/tools.

tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/tools")
export PATH="$tools/bin:$PWD/tests/runner/bin:$PATH"

# missing_packages TIER: prints the Debian packages that the tier needs and this machine lacks.
missing_packages() {
    # Each package is found by one of its programs.
    local -A package=([cc]=build-essential [git]=git [openssl]=openssl [python3]=python3)
    local missing=() program
    if [ "$1" != main ]; then
        package+=([shellcheck]=shellcheck)
        python3 -c 'import ensurepip, venv' 2>/dev/null || missing+=(python3-venv)
    fi
    if [[ $1 == system || $1 == ci || $1 == all ]]; then
        package+=([curl]=curl [dpkg-shlibdeps]=dpkg-dev [pgrep]=procps)
        package+=([fusermount3]=fuse3 [ip]=iproute2 [/usr/sbin/nft]=nftables [strip]=binutils [setpriv]=util-linux
            [chromium]=chromium [chromedriver]=chromium-driver [certutil]=libnss3-tools [promtool]=prometheus
            [go]=golang-go [javac]=default-jdk-headless [strace]=strace [valgrind]=valgrind [/usr/sbin/slapd]=slapd
            [/usr/sbin/haproxy]=haproxy [/usr/sbin/dnsmasq]=dnsmasq-base [/usr/sbin/dhcpcd]=dhcpcd-base
            [ldapmodify]=ldap-utils [cmake]=cmake [pkg-config]=pkg-config)
        package+=([podman]=podman [runc]=runc [/usr/lib/podman/netavark]=netavark
            [/usr/lib/podman/aardvark-dns]=aardvark-dns [/usr/sbin/iptables]=iptables)
        # For hosts that boot the package.
        package+=([systemd-nspawn]=systemd-container [mmdebstrap]=mmdebstrap)
        # For the example of the C library with its own transport.
        cc -E -include curl/curl.h -include openssl/ssl.h - </dev/null &>/dev/null ||
            missing+=(libcurl4-openssl-dev libssl-dev)
        # A mail server, a proxy and a domain controller.
        package+=([/usr/sbin/exim4]=exim4-daemon-light [tinyproxy]=tinyproxy-bin)
        [ -x /usr/sbin/samba ] && [ -d /usr/share/samba/setup ] ||
            missing+=(samba samba-ad-provision samba-dsdb-modules samba-vfs-modules)
        # The syslog server for the test of notices.
        compgen -G '/usr/lib/*/rsyslog/lmnsd_ossl.so' >/dev/null || missing+=(rsyslog-openssl)
    fi
    [ "$1" != all ] || package+=([lintian]=lintian
        [rpmbuild]=rpm [rpmlint]=rpmlint [wine]=wine [mvn]=maven [gpg]=gnupg [gpgv]=gpgv [debsig-verify]=debsig-verify
        [qemu-aarch64]=qemu-user [aarch64-linux-gnu-strip]=binutils-aarch64-linux-gnu)
    [ "$1" != all ] || package+=([/usr/sbin/slurmctld]=slurmctld [/usr/sbin/slurmd]=slurmd [/usr/sbin/slurmdbd]=slurmdbd
        [mariadb-install-db]=mariadb-server [jq]=jq)
    # To build the libraries for Windows, and to link them as MSVC does.
    [ "$1" != all ] || package+=([x86_64-w64-mingw32-gcc]=gcc-mingw-w64-x86-64-posix [nasm]=nasm [llvm-dlltool]=llvm
        [clang]=clang [lld-link]=lld)
    [[ $1 != all || -e /usr/aarch64-linux-gnu/lib/libgcc_s.so.1 ]] || missing+=(libgcc-s1-arm64-cross)
    for program in compiler install jar resources source surefire; do
        [ "$1" != all ] || [ -d /usr/share/maven-repo/org/apache/maven/plugins/maven-$program-plugin ] ||
            missing+=("$([ $program = surefire ] && echo libsurefire-java || echo libmaven-$program-plugin-java)")
    done
    for program in "${!package[@]}"; do
        command -v "$program" >/dev/null || missing+=("${package[$program]}")
    done
    [ ${#missing[@]} = 0 ] || printf '%s\n' "${missing[@]}" | sort -u
}

refuse() {
    echo "tests/run: $*" >&2
    return 1
}

# is_at_least PROGRAM VERSION: whether the program is installed, in this version or a later one.
is_at_least() {
    command -v "$1" >/dev/null && [[ $("$1" --version) =~ [0-9]+\.[0-9]+\.[0-9]+ ]] &&
        printf '%s\n' "$2" "${BASH_REMATCH[0]}" | sort --version-sort --check=quiet
}

# need_language NAME PROGRAM VERSION ADVICE: fails unless the program has at least this version.
need_language() {
    command -v "$2" >/dev/null || refuse "$2 is missing. The tests need $1 $3 or later: $4" || return
    is_at_least "$2" "$3" || refuse "the tests need $1 $3 or later, but $2 is ${BASH_REMATCH[0]:-unknown}: $4"
}

consents() {
    local reply
    local ci=${CI:-false}
    [[ ${ci,,} =~ ^(0|false|no|off)$ ]] || return 0
    printf 'Install them? [y/N] '
    read -r reply || echo
    [[ ${reply,,} == y || ${reply,,} == yes ]]
}

# prepare_machine TIER: fails if the tier cannot run here. The main tier never installs a package.
prepare_machine() {
    local missing sudo=()
    need_language Rust cargo 1.100 "install it with rustup (https://rustup.rs), or run rustup update" || return
    # Debian 12 packages only Node.js 18.
    [ "$1" = main ] || need_language Node.js node 26 "install it from https://nodejs.org" || return
    mapfile -t missing < <(missing_packages "$1")
    if [ "$1" = main ]; then
        [ ${#missing[@]} = 0 ] || refuse "prerequisites are missing. On Debian: apt-get install ${missing[*]}"
        return
    fi
    echo "tests/run: this tier downloads tools from PyPI, npm and conda-forge into $tools."
    if [ ${#missing[@]} -gt 0 ]; then
        echo "It also installs these Debian packages and their dependencies, with all services stopped and disabled:"
        fold -s <<<"${missing[*]}"
    fi
    [[ $EUID == 0 || $1 == fast ]] ||
        refuse "nothing was installed: --$1 needs root for network namespaces. Run it as root, in a virtual machine." || return
    [ ${#missing[@]} -gt 0 ] || return 0
    consents || refuse "nothing was installed. Answer yes, or set CI=1 to install without a question." || return
    [ $EUID = 0 ] || sudo=(sudo)
    { "${sudo[@]}" apt-get update -qq && "${sudo[@]}" tests/runner/install-packages "${missing[@]}"; } ||
        refuse "the packages could not be installed. Fix the error above, or use a fresh Debian 12."
}

# prebuilt NAME VERSION: from conda-forge, if this machine has micromamba. That saves minutes of compiling.
prebuilt() {
    prebuilt_environment "$1" "$1=$2" && mkdir -p "$tools/bin" && ln -sf "../$1/bin/$1" "$tools/bin/$1"
}

# prebuilt_environment DIRECTORY PACKAGE=VERSION: the same, but it stays out of PATH.
prebuilt_environment() {
    command -v micromamba >/dev/null &&
        micromamba create --quiet --yes --prefix "$tools/$1" --channel conda-forge "$2" &>/dev/null
}

# cargo_tool NAME VERSION [OLDEST]: an installed one is used if it has at least the version OLDEST, because compiling
# it takes minutes.
cargo_tool() {
    is_at_least "$1" "${3:-$2}" || prebuilt "$1" "$2" || {
        echo "tests/run: compiling $1 $2, which takes some minutes"
        CARGO_PROFILE_DEV_DEBUG=false cargo install --locked --debug --quiet --force --root "$tools" "$1@$2"
    } || cannot_run "$1 could not be installed"
}

# go_tool NAME VERSION PACKAGE
go_tool() {
    is_at_least "$1" "$2" || prebuilt "$1" "$2" || GOBIN=$tools/bin go install "$3@v$2" ||
        cannot_run "$1 could not be installed: that needs micromamba or a current Go"
}

# python_tool NAME VERSION ARGUMENTS...: installs and runs it.
python_tool() {
    local folder=$tools/$1-$2
    [ -x "$folder/bin/$1" ] || { python3 -m venv "$folder" && "$folder/bin/pip" install --quiet "$1==$2"; } ||
        cannot_run "$1 could not be installed" || return
    "$folder/bin/$1" "${@:3}"
}

# python_libraries REQUIREMENTS: installs the packages of this file, and prints the directory of their environment.
python_libraries() {
    local directory=$tools/python-libraries
    if ! cmp -s "$1" "$directory/installed"; then
        python3 -m venv "$directory" && "$directory/bin/pip" install --quiet -r "$1" >&2 || return
        cp "$1" "$directory/installed"
    fi
    echo "$directory"
}

# node_tool PROGRAM PACKAGES ARGUMENTS...: installs and runs it. PACKAGES are words of the form NAME@VERSION.
node_tool() {
    local folder=$tools/${2//[@\/ ]/-} packages
    read -ra packages <<<"$2"
    [ -x "$folder/node_modules/.bin/$1" ] ||
        npm install --loglevel=error --no-audit --no-fund --prefix "$folder" "${packages[@]}" ||
        cannot_run "$1 could not be installed" || return
    NODE_PATH=$folder/node_modules "$folder/node_modules/.bin/$1" "${@:3}"
}
