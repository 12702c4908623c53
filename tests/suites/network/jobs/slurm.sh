#!/bin/bash
# Runs a Slurm cluster of one node, with accounting, in the current directory.
# Start it in new PID, mount and UTS namespaces, so that all daemons end with it.
set -euo pipefail
PATH=$PATH:/usr/sbin
hostname localhost
# For PID files and the database.
mount -t tmpfs tmpfs /run
mkdir state spool

cat >slurm.conf <<END
ClusterName=hpc
SlurmctldHost=localhost
AuthInfo=socket=$PWD/munge.socket
StateSaveLocation=$PWD/state
SlurmdSpoolDir=$PWD/spool
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SchedulerParameters=sched_interval=1,batch_sched_delay=0
SlurmdParameters=config_overrides
AccountingStorageType=accounting_storage/slurmdbd
AccountingStoragePass=$PWD/munge.socket
MailProg=/bin/true
NodeName=localhost CPUs=8
PartitionName=batch Nodes=localhost Default=YES
END
install -m 600 /dev/stdin slurmdbd.conf <<END
DbdHost=localhost
AuthInfo=socket=$PWD/munge.socket
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StorageUser=root
END
# slurmd always loads a cgroup plugin. This one needs no mount while it is unused.
echo CgroupPlugin=cgroup/v1 >cgroup.conf
export SLURM_CONF=$PWD/slurm.conf

# The test has the deadline.
await() {
    until "$@" &>/dev/null; do sleep 0.2; done
}

mungekey --create --keyfile munge.key
munged --foreground --force --key-file "$PWD/munge.key" --socket "$PWD/munge.socket" --pid-file /run/munge.pid \
    --seed-file /run/munge.seed &
database=(--no-defaults --user=root --datadir=/run/database)
mariadb-install-db "${database[@]}" >/dev/null
mariadbd "${database[@]}" --socket=/run/database.socket --bind-address=127.0.0.1 --skip-grant-tables &
await test -S munge.socket -a -S /run/database.socket
slurmdbd -D &
await sacctmgr --immediate add cluster hpc
slurmctld -D &
slurmd -D &
await sh -c 'sinfo | grep idle'
echo "Slurm is ready"
wait
