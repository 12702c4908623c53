#!/usr/bin/env python3
"""Makes data.tar.gz with the program of commit 37524fa: make.py PROGRAM OUT_FILE

The committed file is never made again. A long test runs this script to get the same data with today's dates.

    cluster/primary-node, secondary-node, witness   data folders of a cluster with every kind of record
    single                                          a restored server whose last changes are only in its log
    cluster.backup, central, products/*             a backup, central's folder, and folders of agents
    request.json                                    a synchronization file of the cluster
    shown.json                                      what the program showed of them, and the secrets
"""

import base64
import datetime
import hmac
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path

NODES = {
    "primary-node": "127.0.37.5",
    "secondary-node": "127.0.37.10",
    "witness": "127.0.37.15",
    "single": "127.0.37.30",
}
VIP, CENTRAL = "127.0.37.12", "127.0.37.20"
PASSWORD = "a password of the old days"
PATIENCE = 120
LISTS = ["account list", "license list", "instance list", "user list", "api-client list", "admin-identity list"]
LISTS += ["event list", "alert list", "alert list --history", "settings get", "sync status", "cert show"]
LISTS += ["audit export", "ha history"]
OF_ACCOUNT = ["va list", "token list --reveal", "license usage"]
OF_CENTRAL = ["account list", "order list", "server list --closed", "server events", "user list", "token list"]
OF_CENTRAL += ["audit export", "issuing-ca show"]

PROGRAM, OUT = (str(Path(path).resolve()) for path in sys.argv[1:3])
running = {}
shown = {"password": PASSWORD}


def free_ports(count):
    sockets = [socket.create_server(("", 0)) for _ in range(count)]
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


GUI, PRODUCT, RAFT, ADMIN, METRICS, DOCUMENTS = free_ports(6)


def run(words, *more, check=True):
    """Runs the program. Returns what it has printed, as JSON if it is that."""
    done = subprocess.run([PROGRAM, *words.split(), *more], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        if check:
            sys.exit(f"licraft {words} {' '.join(more)}: {done.stderr}")
        return None
    try:
        return json.loads(done.stdout)
    except ValueError:
        return [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]


def on(node, words, *more, check=True):
    return run(f"--socket {node}.sock -o json {words}", *more, check=check)


def central(words, *more):
    return run(f"-o json central --dir central {words}", *more)


def agent(verb, product, words="", check=True):
    return run(f"-o json agent {verb} --dir products/{product} {words}", check=check)


def until(what, reached):
    deadline = time.monotonic() + PATIENCE
    while not reached():
        if time.monotonic() > deadline:
            sys.exit(f"waited in vain for {what}")
        time.sleep(0.2)


def spawn(name, words):
    with open(f"{name}.log", "a") as log:
        running[name] = subprocess.Popen([PROGRAM, *words.split()], stdout=log, stderr=log)


def start(name, folder):
    address, role = NODES[name], "witness" if name == "witness" else "data"
    Path(f"{name}.toml").write_text(
        f'name = "{name}"\ndata_dir = "{Path(folder).resolve()}"\nrole = "{role}"\naddress = "{address}"\n'
        f'[raft]\nlisten = "{address}:{RAFT}"\n'
        f'[admin]\nsocket = "{Path.cwd()}/{name}.sock"\nlisten = "{address}:{ADMIN}"\n'
        f'[https]\nproduct = "{address}:{PRODUCT}"\ngui = "{address}:{GUI}"\n'
        f'[vip]\ndriver = "bind"\n[metrics]\nlisten = "{address}:{METRICS}"\n'
    )
    spawn(name, f"node --config {name}.toml")
    until(name, lambda: on(name, "version", check=False) is not None and Path(f"{name}.sock").exists())


def stop(name):
    process = running.pop(name)
    process.send_signal(signal.SIGTERM)
    process.wait(PATIENCE)


def one(answer):
    return answer[0] if isinstance(answer, list) else answer


def entitle(place, tag, quantity, words=""):
    name = f"License {tag.title()}"
    to = f"--smart-account Example --virtual-account {place}"
    central(f"entitle {to} --license {tag} --quantity {quantity} {words} --name", name)


def day(days):
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)).date()


def make_central():
    central("init --name Vendor")
    central("issuing-ca rollover --yes --root-key central/root-key.pem")
    central("account create Example --virtual-account Main --virtual-account Branch --virtual-account Shop")
    entitle("Main", "PLUS", 5, f"--term-start {day(-10)} --term-end {day(20)}")
    entitle("Main", "BASE", 3)
    entitle("Main", "BASE", 10, "--covered-by PLUS")
    entitle("Main", "CRYPTO", 2, "--export-controlled")
    entitle("Main", "SMALL", 1, "--billing usage")
    entitle("Branch", "BASE", 20)
    central("user create seller --password-file password")
    central("user create buyer --smart-account Example --password-file password")
    shown["central token"] = one(central("token create --description orders"))["token"]
    spawn("central", f"central serve --dir central --listen {CENTRAL}:{DOCUMENTS}")
    until("central", lambda: "Serving" in Path("central.log").read_text())


def initialise(node):
    on(node, "init --password-file password")
    on(node, "settings set vendor-root @central/vendor-root.pem")
    on(node, f"settings set central-url https://{CENTRAL}:{DOCUMENTS}")


def open_account(node, name, place):
    on(node, f"account request {name} --smart-account Example --virtual-account {place} --requested-by admin")
    on(node, f"account approve {name}")
    on(node, f"sync now --account {name}")


def token(node, words):
    return one(on(node, f"token create {words}"))["token"]


def register(product, address, secret, words="", sn=None, check=True):
    """The product trusts only the vendor root."""
    to = f"--url https://{address}:{PRODUCT}/SmartTransport --root central/vendor-root.pem"
    device = f"--pid ROUTER --sn {sn or product} --host-name {product}.example"
    agent("register", product, f"{to} --token={secret} {device} {words}", check=check)


def form_cluster(node):
    for name in ["primary-node", "secondary-node", "witness"]:
        start(name, f"cluster/{name}")
    initialise(node)
    for name, verb in [("secondary-node", "provision-standby"), ("witness", "provision-witness")]:
        code = one(on(node, "ha generate-keys"))
        on(name, f"ha {verb} --yes --join {code['join_address']} --code {code['code']}")
    until("the deploy", lambda: on(node, f"ha deploy --vip {VIP}", check=False) is not None)


def accounts(node):
    open_account(node, "TEST", "Main")
    for _ in range(2):
        open_account(node, "SHOP", "Shop")
        on(node, "account deactivate SHOP --reason closed --yes")
        # It is refused while the synchronization that closes the account is under way.
        until("the deletion", lambda: on(node, "account delete SHOP --yes", check=False) is not None)
    open_account(node, "PAUSED", "Shop")
    on(node, "account deactivate PAUSED --reason unpaid --yes")
    for name in ["WAITING", "REFUSED"]:
        on(node, f"account request {name} --smart-account Example --virtual-account {name} --requested-by ann")
    on(node, "account reject REFUSED --reason unknown --yes")
    on(node, "sync schedule --account TEST --every monthly --on 15 --at 03:30")
    for words in ["create Lab", "create Spare", "rename Spare Store", "create Gone", "delete Gone --yes"]:
        on(node, f"va {words} --account TEST")
    for move in ["Default --to Lab --quantity 4", "Default --to Store --quantity 2", "Store --to Default --quantity 2"]:
        on(node, f"license transfer BASE --account TEST --from {move}")
    on(node, "license tag BASE --account TEST --add voice")


def products(node):
    main = shown["token"] = token(node, "--account TEST --description routers")
    once = token(node, "--account TEST --virtual-account Lab --max-uses 1 --export-controlled")
    on(node, f"token revoke {one(on(node, 'token create --account TEST'))['id']} --yes")
    for name in ["plain", "greedy", "left", "moved", "removed"]:
        register(name, VIP, main)
    register("stack", VIP, main, "--private --device ROUTER:stack2=second --device ROUTER:stack3")
    register("lab", VIP, once, "--product-type Firewall --software-version 2.1")
    # The device of a registered product comes again with a new key: with a used-up token, and with a good one.
    register("late", VIP, once, sn="lab", check=False)
    register("again", VIP, main, sn="left")
    agent("request", "plain", "--license BASE=2")
    agent("request", "stack", "--license BASE=6")
    agent("request", "greedy", "--license SMALL=3", check=False)
    agent("request", "moved", "--license BASE=1")
    agent("request", "lab", "--license CRYPTO=1 --license BASE=1", check=False)
    agent("request", "stack", "--license UNKNOWN=1", check=False)
    agent("renew", "plain", "--id --new-key")
    agent("renew", "plain")
    agent("deregister", "again")
    on(node, "instance transfer moved.example --to Lab")
    on(node, "instance remove removed.example --yes")
    alert = next(alert for alert in on(node, "alert list") if alert["kind"] == "insufficient-licenses")
    on(node, "alert ack insufficient-licenses", alert["source"])


def code_of(seed):
    key = base64.b32decode(seed + "=" * (-len(seed) % 8))
    mac = hmac.digest(key, (int(time.time()) // 30).to_bytes(8, "big"), "sha1")
    at = mac[-1] & 15
    return f"{(int.from_bytes(mac[at : at + 4], 'big') & 0x7FFFFFFF) % 10**6:06}"


def https(path, body, method="POST", headers=None):
    trust = ssl.create_default_context(cafile="cluster/primary-node/cluster-ca.pem")
    trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
    base = f"https://{VIP}:{GUI}"
    request = urllib.request.Request(base + path, body.encode(), {"Origin": base, **(headers or {})}, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)).open(
        request
    ) as answer:
        return answer.read()


def people(node):
    for words in [
        "ann --role system-operator",
        "bob --role local-account-administrator --account TEST",
        "eve --role virtual-account-administrator --virtual-account TEST/Lab",
        "tom --role read-only",
    ]:
        on(node, f"user create {words} --password-file password")
    on(node, "user disable tom --yes")
    on(node, "user role ann read-only")
    seed = one(on(node, "user totp enrol eve"))["secret"].replace(" ", "")
    on(node, f"user totp confirm eve {code_of(seed)}")
    on(node, "api-client create --account TEST --description monitoring")
    client = shown["client"] = one(on(node, "api-client create --server --role system-administrator"))
    on(node, "admin-identity create ops --role system-operator --out ops.pem")
    https("/sign-in", urllib.parse.urlencode({"name": "admin", "password": PASSWORD}))
    asked = {"grant_type": "client_credentials", "client_id": client["id"], "client_secret": client["secret"]}
    access = json.loads(https("/oauth/token", urllib.parse.urlencode(asked)))["access_token"]
    likes = json.dumps({"rows": 100, "start": "administration", "timeZone": "Europe/Berlin", "live": False})
    bearer = {"Authorization": f"Bearer {access}", "Content-Type": "application/json"}
    https("/api/v1/users/ann/preferences", likes, "PUT", bearer)


def keys(node):
    made = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "365"]
    made += ["-subj", "/CN=licenses.example", "-addext", f"subjectAltName=DNS:licenses.example,IP:{VIP}"]
    made += ["-addext", "extendedKeyUsage=serverAuth"]
    made += ["-addext", "basicConstraints=CA:FALSE", "-keyout", "browser.key", "-out", "browser.pem"]
    subprocess.run(made, check=True, capture_output=True)
    on(node, "cert import-browser browser.pem --key browser.key")
    on(node, "settings set message-of-the-day Welcome")
    on(node, "cert rotate-sealing-key --yes")


def show(node, account):
    lists = LISTS + [f"{words} --account {account}" for words in OF_ACCOUNT]
    lists += [f"instance show {instance['id']}" for instance in on(node, "instance list")]
    return {words: on(node, words) for words in lists}


def make_cluster():
    node = "primary-node"
    form_cluster(node)
    for step in [accounts, products, people, keys]:
        step(node)
    on(node, "sync now --account TEST")
    # Central answers this request, and the answer is lost.
    on(node, "settings set central-url", "")
    on(node, "sync export-request request.json --account TEST")
    central("answer request.json lost.json")
    shown["cluster"] = show(node, "TEST")
    shown["backup"] = on(node, "backup save cluster.backup --passphrase-file password")
    for name in ["secondary-node", node, "witness"]:
        stop(name)


def make_single():
    node, address = "single", NODES["single"]
    start(node, node)
    initialise(node)
    open_account(node, "BRANCH", "Branch")
    secret = token(node, "--account BRANCH")
    server = one(on(node, "backup save early.backup --passphrase-file password"))["server_uid"]
    register("readmitted", address, secret)
    on(node, "backup restore early.backup --replace --yes --passphrase-file password")
    agent("request", "readmitted", "--license BASE=3")
    on(node, "sync now --account BRANCH", check=False)
    central(f"server readopt {server} --yes")
    on(node, "sync now --account BRANCH")
    stop(node)
    # A crash leaves an image that is some seconds older than the log. Putting one back has the same effect.
    shutil.copytree("single/raft/image", "image")
    start(node, node)
    until("an active node", lambda: on(node, "va create Late --account BRANCH", check=False) is not None)
    on(node, "user create late --role system-operator --password-file password")
    on(node, "cert rotate-sealing-key --yes")
    register("newest", address, token(node, "--account BRANCH --description late"))
    agent("request", "newest", "--license BASE=5")
    on(node, "sync now --account BRANCH")
    on(node, "settings set central-url", "")
    shown["single"] = show(node, "BRANCH")
    stop(node)
    shutil.rmtree("single/raft/image")
    shutil.move("image", "single/raft/image")


def pack():
    shown["central"] = {words: central(words) for words in OF_CENTRAL}
    stop("central")
    shown["made"] = int(time.time() * 1000)
    Path("shown.json").write_text(json.dumps(shown, indent=1))
    parts = ["cluster", "single", "central", "products", "cluster.backup", "request.json", "ops.pem", "shown.json"]
    # The log files are mostly zeros.
    Path("sparse").mkdir()
    subprocess.run(["cp", "-a", "--sparse=always", *parts, "browser.pem", "browser.key", "sparse"], check=True)
    owner = ["--owner=0", "--group=0", "--numeric-owner"]
    subprocess.run(["tar", "--sparse", *owner, "-czf", OUT, "-C", "sparse", "."], check=True)


with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    Path("password").write_text(PASSWORD)
    try:
        for part in [make_central, make_cluster, make_single, pack]:
            part()
    finally:
        for left in list(running):
            stop(left)
