#!/usr/bin/env python3
"""Pins a server that was killed under load: make-killed.py BINARY tests/data/golden/RELEASE

    killed.tar.gz      the data directory and configuration file, packed for `Site::unpack` of the testkit
    shown-killed.txt   what the same release shows after its recovery: a command and one of its rows on each line

Like the other pinned sites, the server has its own loopback addresses, and runs on a day in the past.
"""

import json
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

BINARY, OUT = (Path(path).resolve() for path in sys.argv[1:3])
CLOCK = Path(__file__).resolve().parents[2] / "support/testkit/clock.c"
NODE = "primary-node"
# The time, addresses and ports are as in tests/support/testkit/pins/site.rs.
START = 1_717_401_600
HOSTS = {"receiver": 1, NODE: 5, "central": 20}
PORTS = {
    "admin": 17440,
    "raft": 17441,
    "product": 17442,
    "gui": 17443,
    "metrics": 17444,
    "central": 17445,
    "receiver": 17446,
}
PATIENCE = 60
ATTEMPTS = 5
# The first change of the log's tail creates a virtual account with this name.
MARKER = "FirstInTheTail"
# The pinned fields. `count` and `tag` of an instance are those of its licenses.
FIELDS = {
    "seat queue": "instanceId licenseId virtualAccount user count place",
    "seat list": "instanceId licenseId virtualAccount user label count borrowedUntil",
    "account list": "id name status smartAccount virtualAccount productInstances",
    "virtual-account list": "id name account default productInstances",
    "license list": "id tag virtualAccountId purchased inUse reserved",
    "token list": "id description virtualAccount uses maxUses status",
    "instance list": "id name serialNumber virtualAccount user registered licenses tag count",
}


class Failed(Exception):
    """A command has failed, or was not started because the node was killed."""


def until(what, is_reached):
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        with suppress(Failed):
            if is_reached():
                return
        time.sleep(0.05)
    raise TimeoutError(what)


def kill_tree(pid):
    """Kills a process and its descendants. The keeper of a job would otherwise return its seats."""
    with suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, signal.SIGSTOP)
        children = [
            child for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()
        ]
        for child in children:
            kill_tree(int(child))
        os.kill(pid, signal.SIGKILL)


def take_addresses():
    """Returns a free part of the loopback network, and the listener that keeps tests away from it."""
    while True:
        net = f"127.{random.randrange(100, 200)}.{random.randrange(256)}"
        with suppress(OSError):
            return net, socket.create_server((f"{net}.{HOSTS['receiver']}", PORTS["receiver"]))


class Site:
    """A directory, and the processes that run in it from the time `start` on."""

    def __init__(self, directory, start):
        self.directory = directory
        self.shift = start - int(time.time())
        self.processes = []
        self.lock = threading.Lock()
        self.is_killed = False
        (directory / "run").mkdir()
        subprocess.run(["cc", "-shared", "-fPIC", CLOCK, "-o", directory / "run/clock.so"], check=True)

    def __enter__(self):
        return self

    def __exit__(self, _kind, error, _traceback):
        self.kill()
        if error:
            print((self.directory / "run/node.log").read_text()[-2_000:], file=sys.stderr)

    def spawn(self, words, output=subprocess.DEVNULL):
        environment = {"LD_PRELOAD": str(self.directory / "run/clock.so"), "CLOCK_SHIFT": str(self.shift)}
        environment["LICRAFT_CENTRAL_DIR"] = "central"
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        with self.lock:
            if self.is_killed:
                raise Failed(words)
            process = subprocess.Popen([BINARY, *words.split()], cwd=self.directory, env=environment, **streams)
            self.processes.append(process)
        return process

    def run(self, words, check=True):
        process = self.spawn(f"-o json --socket run/{NODE}.sock {words}", subprocess.PIPE)
        output, error = process.communicate(timeout=PATIENCE)
        if check and process.returncode != 0:
            raise Failed(f"{words}: {error.decode()}")
        return json.loads(output or "null")

    def start_node(self):
        with (self.directory / "run/node.log").open("w") as log:
            self.node = self.spawn(f"node --config {NODE}.toml", log)
        until("the node", (self.directory / f"run/{NODE}.sock").exists)

    def kill(self):
        """Kills all processes in the order of their start, so the node dies before its clients."""
        with self.lock:
            self.is_killed = True
            for process in self.processes:
                if process.poll() is None:
                    kill_tree(process.pid)
        for process in self.processes:
            process.wait()

    def files(self, pattern):
        return list((self.directory / NODE / "raft").glob(pattern))


def set_up(site, host):
    (site.directory / "password.txt").write_text("correct horse battery staple")
    (site.directory / f"{NODE}.toml").write_text(
        f'name = "{NODE}"\nrole = "data"\naddress = "{host}"\ndata_dir = "{site.directory / NODE}"\n'
        f'[raft]\nlisten = "{host}:{PORTS["raft"]}"\n'
        f'[admin]\nsocket = "{site.directory}/run/{NODE}.sock"\nlisten = "{host}:{PORTS["admin"]}"\n'
        f'[https]\nproduct = "{host}:{PORTS["product"]}"\ngui = "{host}:{PORTS["gui"]}"\n'
        f'[vip]\ndriver = "bind"\n[metrics]\nlisten = "{host}:{PORTS["metrics"]}"\n'
    )
    site.start_node()
    customer = "--smart-account Example --virtual-account Headquarters"
    floating = "--overage refuse --lease 3600 --borrow 7 --perpetual"
    site.run("central init --name Example-Vendor --root-key root-key.pem")
    site.run("central customer create Example --virtual-account Headquarters")
    site.run(f"central entitle {customer} --license BASE --name Base --quantity 100 --perpetual")
    site.run(f"central entitle {customer} --license SEAT --name Seat --quantity 8 {floating}")
    site.run(f"central entitle {customer} --license SOLVER --name Solver --quantity 5 {floating}")
    site.run("init --password-file password.txt")
    site.run("central settings set public-host central.example.com")
    invitation = site.run("central invite Example --virtual-account Headquarters")["invitation"]
    request = site.run(f"connect {invitation} --account TEST --offline --yes")["requestFile"]
    site.run(f"central respond {request} first.response")
    site.run("sync import-response first.response")
    site.run("virtual-account create Lab --account TEST")
    site.run("license transfer Base --from Default --to Lab --quantity 10")
    site.run("rules reserve Seat night-shift 2 --account TEST --virtual-account Default")


def create_token(site, options):
    """Returns the options with which an agent uses the new token."""
    token = site.run(f"token create --account TEST {options}")
    return f"--url {token['url']} --ca {token['ca']} --token={token['token']}"


def register(site, token, name, options=""):
    site.run(f"agent register --dir {name} {token} --sn {name} --host-name {name} {options}")


def products(site, token, prefix):
    """Registers products until the node is killed. They run out of Solver, and some of them leave again."""
    for number in range(1_000):
        name = f"{prefix}-{number}"
        register(site, token, name, f"--user {prefix}")
        site.run(f"agent request --dir {name} --license BASE={number + 1}")
        with suppress(Failed):
            site.run(f"agent request --dir {name} --license BASE={number + 2} --license SOLVER=1")
        if number % 3 == 1:
            site.run(f"agent deregister --dir {name}")


def administration(site):
    for number in range(1_000):
        name = f"Team-{number}"
        site.run(f"virtual-account create {name} --account TEST")
        site.run(f"license transfer Base --from Default --to {name} --quantity 1")
        register(site, create_token(site, f"--virtual-account {name} --description {name} --max-uses 2"), name)


def kill_under_load(site):
    token = create_token(site, "--virtual-account Default --description products --max-uses 0")
    register(site, token, "desk", "--user ann --label night-shift")
    register(site, token, "laptop", "--user bob")
    site.run("agent request --dir desk --license SEAT=3")
    jobs = create_token(site, "--virtual-account Default --description jobs --ephemeral")

    def image_times():
        return [file.stat().st_mtime_ns for file in site.files("image/*/db")]

    def start_job(user, count, command):
        return site.spawn(
            f"agent run {jobs} --name job-{user} --user {user} --license SEAT={count} --wait -- {command}"
        )

    with ThreadPoolExecutor() as pool:
        loads = [pool.submit(products, site, token, prefix) for prefix in ["router", "switch"]]
        loads.append(pool.submit(administration, site))
        try:
            # The node writes its image every 5 seconds. The next steps must fit between two writes.
            before = image_times()
            until("a write of the image", lambda: image_times() != before)
            tail_start = time.monotonic()
            site.run(f"virtual-account create {MARKER} --account TEST")
            site.run("agent request --dir laptop --license SEAT=1 --borrow 3")
            site.run("rules cap Seat ann 3 --account TEST --virtual-account Default")
            start_job("carol", 1, "/bin/true").wait(PATIENCE)
            start_job("dave", 2, "/bin/sleep 600")
            until("a running job", lambda: len(site.run("seat list --license Seat")) == 3)
            start_job("eve", 3, "/bin/true")
            start_job("joe", 4, "/bin/true")
            until("two waiters", lambda: len(site.run("seat queue")) == 2)
            time.sleep(max(0, tail_start + 3 - time.monotonic()))
            for load in loads:
                if load.done():
                    raise RuntimeError("the load has ended before the node") from load.exception()
        finally:
            site.kill()


def has_tail(site):
    """No release has a command that prints the image's position, but both files store names as plain text."""

    def contains(pattern, name):
        return any(name.encode() in file.read_bytes() for file in site.files(pattern))

    is_readable = contains("image/*/db", "night-shift")
    return is_readable and contains("log/*.wal", MARKER) and not contains("image/*/db", MARKER)


def pack(site, net, archive):
    hosts = {name: f"{net}.{last}" for name, last in HOSTS.items()}
    values = {"net": net, "host": hosts, "port": PORTS, "stopped": int(time.time()) + site.shift}
    (site.directory / "site.json").write_text(json.dumps(values, indent=2) + "\n")
    configuration = site.directory / f"{NODE}.toml"
    # `unpack` puts the new directory in its place.
    configuration.write_text(configuration.read_text().replace(str(site.directory), "SITE"))
    # Most of a log is zeros.
    options = ["--hole-detection=raw", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    parts = [NODE, configuration.name, "site.json"]
    subprocess.run(["tar", *options, "-czf", archive, "-C", site.directory, *parts], check=True)


def unpack(archive, directory):
    subprocess.run(["tar", "--no-same-owner", "-xzf", archive, "-C", directory], check=True)
    configuration = directory / f"{NODE}.toml"
    configuration.write_text(configuration.read_text().replace("SITE", str(directory)))
    return Site(directory, json.loads((directory / "site.json").read_text())["stopped"] + 2)


def reduced(value, fields):
    if isinstance(value, list):
        return [reduced(row, fields) for row in value]
    if isinstance(value, dict):
        return {name: reduced(value[name], fields) for name in fields if name in value}
    return value


def shown(site):
    site.start_node()
    # The exit code of `ha status` is not 0 for a single server.
    until("the recovery", lambda: (site.run("ha status", check=False) or {}).get("cluster") == "standalone")
    until("the replay", lambda: MARKER in str(site.run("virtual-account list")))
    lines = []
    for command, fields in FIELDS.items():
        lines += [f"{command}: {json.dumps(row)}\n" for row in reduced(site.run(command), fields.split())]
    return "".join(sorted(lines))


def make(work):
    """Returns whether the kill has left a tail. Otherwise, nothing is pinned."""
    net, listener = take_addresses()
    archive = work / "killed.tar.gz"
    for name in ["site", "copy"]:
        (work / name).mkdir()
    with listener, Site(work / "site", START) as site:
        set_up(site, f"{net}.{HOSTS[NODE]}")
        kill_under_load(site)
        if not has_tail(site):
            return False
        pack(site, net, archive)
        with unpack(archive, work / "copy") as copy:
            (OUT / "shown-killed.txt").write_text(shown(copy))
    (OUT / archive.name).write_bytes(archive.read_bytes())
    return True


def main():
    if (OUT / "killed.tar.gz").exists():
        sys.exit(f"{OUT} has this pin already, and a pin is never replaced")
    OUT.mkdir(exist_ok=True)
    for _ in range(ATTEMPTS):
        with tempfile.TemporaryDirectory() as work:
            if make(Path(work)):
                return
    sys.exit("the node has written its image shortly before each kill; try again on an idle machine")


if __name__ == "__main__":
    main()
