#!/bin/sh
# Runs podman's service with everything in the present folder. This is the first process of new namespaces for mounts
# and processes, so no container and no mount outlives it.
set -eu
cat >containers.conf <<END
[containers]
cgroups = "no-conmon"
log_driver = "k8s-file"
default_ulimits = ["nofile=16384:16384", "nproc=16384:16384"]
[network]
network_backend = "netavark"
network_config_dir = "$PWD/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
END
# Names that podman does not know go to the lab, and never to the resolver of this machine.
echo "nameserver $1" >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
# podman has locks and caches there, wherever its storage is.
for folder in /run /dev/shm /var/lib; do
    mount -t tmpfs tmpfs $folder
done
# It knows the file `names`. Without an answer from here, podman's own DNS hangs for all names.
touch names
dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --addn-hosts="$PWD/names" --user=root \
    --bind-interfaces --listen-address="$1" --pid-file="$PWD/dns.pid" --log-facility="$PWD/dns.out"
CONTAINERS_CONF=$PWD/containers.conf podman --root "$PWD/storage" system service --time 0 "unix://$PWD/podman.sock" &
wait
