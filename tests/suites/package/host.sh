# shellcheck shell=bash
# A small Debian that never had licraft, with its own systemd and no way to any network. Changes to it stay in memory.
# The script that reads this must run in its own namespaces for mounts and processes, with the arguments CACHE, where
# that Debian is kept between runs, and PACKAGES, a folder that it sees as /mnt.
set -Eeuo pipefail
trap 'echo "failed at ${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >&2' ERR
contents=adduser,ca-certificates,curl,iproute2,rpm,systemd
base=$1/debian-$(cksum <<<$contents | cut -d' ' -f1) packages=$2 root=/run/host-under-test/root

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
mkdir -p $root /run/{changes,work}
mount -t overlay overlay -o "lowerdir=$base,upperdir=/run/changes,workdir=/run/work" $root
echo host.example.com >$root/etc/hostname

# systemd takes over the control group in which it starts, so it gets a new one below ours.
groups=() own=licraft-test-$SRANDOM
while read -r folder type options; do
    [[ $type == cgroup2 || $options == *name=systemd* ]] || continue
    [ "$type" = cgroup2 ] && name='' || name=name=systemd
    groups+=("$folder$(sed -n "s/^[0-9]*:$name://p" /proc/self/cgroup)/$own")
done < <(findmnt --raw --noheadings --types cgroup,cgroup2 --output TARGET,FSTYPE,OPTIONS)
mkdir "${groups[@]}"

host() { nsenter --target "$init" --all env -i PATH=/usr/sbin:/usr/bin "$@" </dev/null; }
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

has_booted() {
    init=$(pgrep --parent "$container" --exact systemd) && host systemctl is-active --quiet multi-user.target
}

boot() {
    (
        for group in "${groups[@]}"; do echo 0 >"$group/cgroup.procs"; done
        exec systemd-nspawn --quiet --directory $root --register=no --keep-unit --private-network --console=read-only \
            --resolv-conf=off --link-journal=no "--bind-ro=$packages:/mnt" --boot
    ) </dev/null >/dev/null &
    container=$!
    soon has_booted
    # The node finds its address through the default route.
    host sh -ec 'ip link add eth0 type veth peer name cable; ip addr add 192.0.2.5/24 dev eth0
        ip link set cable up; ip link set eth0 up; ip route add default via 192.0.2.1'
}

power_off() {
    kill -TERM "$container"
    wait "$container"
    find "${groups[@]}" -mindepth 1 -type d -delete
}

end() {
    [ $? = 0 ] || host journalctl --no-pager --lines 30 >&2 || true
    power_off || true
    rmdir "${groups[@]}"
}
trap end EXIT
boot
