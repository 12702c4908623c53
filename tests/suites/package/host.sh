# shellcheck shell=bash
# Hosts with a small Debian that never had licraft. Each has its own systemd, and reaches only the other hosts. Changes to
# them stay in memory.
# The script that reads this must run in its own namespaces for mounts and processes, with the arguments CACHE, where
# that Debian is kept between runs, and PACKAGES, a folder that the hosts see as /mnt.
set -Eeuo pipefail
trap 'echo "failed at ${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >&2' ERR
contents=adduser,ca-certificates,curl,iproute2,rpm,systemd
base=$1/debian-$(cksum <<<$contents | cut -d' ' -f1) packages=$2

mkdir -p "$1"
(
    flock 9
    [ ! -d "$base" ] || exit 0
    rm -rf --one-file-system "$base.new"
    # From the sources of this machine's apt.
    shopt -s nullglob
    mmdebstrap --quiet --variant=apt --format=directory "--include=$contents" \
        --setup-hook='sync-in /etc/apt/apt.conf.d /etc/apt/apt.conf.d' '' "$base.new" \
        /etc/apt/sources.lis[t] /etc/apt/sources.list.d/debian.source[s] </dev/null
    rm -f "$base.new"/etc/apt/{apt.conf.d/*,sources.list.d/*,sources.list}
    mv "$base.new" "$base"
) 9>"$base.lock"

mount -t tmpfs none /run
ip netns add switch
ip -n switch link add bridge up type bridge

# By the name of the host: its systemd-nspawn while it runs, and its systemd.
declare -A container init
# systemd takes over the control group in which it starts, so each host gets a new one below these.
groups=() own=licraft-test-$SRANDOM
while read -r folder type options; do
    [[ $type == cgroup2 || $options == *name=systemd* ]] || continue
    [ "$type" = cgroup2 ] && name='' || name=name=systemd
    groups+=("$folder$(sed -n "s/^[0-9]*:$name://p" /proc/self/cgroup)/$own")
done < <(findmnt --raw --noheadings --types cgroup,cgroup2 --output TARGET,FSTYPE,OPTIONS)
mkdir "${groups[@]}"

# on NAME: the next commands are for this host, whose files are in $root.
on() { current=$1 root=/run/hosts/$1/root; }

# add_host NAME ADDRESS: boots a new host, and selects it.
add_host() {
    local directory=/run/hosts/$1
    on "$1"
    mkdir -p "$directory"/{root,changes,work}
    mount -t overlay overlay -o "lowerdir=$base,upperdir=$directory/changes,workdir=$directory/work" "$root"
    echo "$1" >"$root/etc/hostname"
    ip netns add "$1"
    ip -n switch link add "to-${2##*.}" up master bridge type veth peer name eth0 netns "$1"
    ip -n "$1" addr add "$2/24" dev eth0
    ip -n "$1" link set eth0 up
    # The node finds its address through the default route.
    ip -n "$1" route add default via "${2%.*}.1"
    boot
}

host_with_input() { nsenter --target "${init[$current]}" --all env -i PATH=/usr/sbin:/usr/bin "$@"; }
host() { host_with_input "$@" </dev/null; }
not() { ! "$@"; }

# says TEXT COMMAND...: the command succeeds, and prints this.
says() {
    local answer
    answer=$("${@:2}" 2>&1) && [[ $answer == *"$1"* ]] && return
    echo "${*:2}: expected success and \"$1\", but: $answer" >&2
    return 1
}

soon() {
    local end=$((SECONDS + 90))
    while ((SECONDS < end)); do
        "$@" &>/dev/null && return
        sleep 0.2
    done
    "$@"
}

property() { host systemctl show --value --property "$2" "$1"; }

has_booted() {
    init[$current]=$(pgrep --parent "${container[$current]}" --exact systemd) &&
        host systemctl is-active --quiet multi-user.target
}

boot() {
    mkdir "${groups[@]/%//$current}"
    (
        for group in "${groups[@]}"; do echo 0 >"$group/$current/cgroup.procs"; done
        exec systemd-nspawn --quiet --directory "$root" --machine "$current" --register=no --keep-unit \
            "--network-namespace-path=/run/netns/$current" --capability=CAP_NET_ADMIN \
            --console=read-only --resolv-conf=off --link-journal=no "--bind-ro=$packages:/mnt" --boot
    ) </dev/null >/dev/null &
    container[$current]=$!
    soon has_booted
}

power_off() {
    local process=${container[$current]}
    unset "container[$current]"
    kill -TERM "$process"
    wait "$process"
    find "${groups[@]/%//$current}" -type d -delete
}

end() {
    local code=$? name
    for name in "${!container[@]}"; do
        on "$name"
        [ $code = 0 ] || host journalctl --no-pager --lines 30 >&2 || true
        power_off || true
    done
    find "${groups[@]}" -type d -delete
}
trap end EXIT
