"""A stand-in for the kubelet and the cluster's DNS: runs the pods of the API server as podman containers.

It takes image, arguments, environment, rights, volumes and probes from each pod, and reports what the probes say.
Each pod gets a new address. A container that ends stays down, as on a lost host. `events` has what happened.
While the file `hold` exists, no pod starts.
"""

import base64
import itertools
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

ADDRESS, TOKEN = sys.argv[1:]
CORE = "/api/v1/namespaces/licensing"
SLICES = "/apis/discovery.k8s.io/v1/namespaces/licensing/endpointslices"
TLS = ssl.create_default_context(cafile="ca.crt")
NUMBERS = itertools.count(10)
PUBLISHING = threading.Lock()
# Seconds for which a name keeps its old address, as in the cache of CoreDNS.
DNS_DELAY = 15


def api(path: str, method: str = "GET", body: dict | None = None) -> dict:
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"https://{ADDRESS}:6443{path}", data, headers, method=method)
    with urllib.request.urlopen(request, context=TLS) as answer:
        return json.load(answer)


def podman(*args: str, check: bool = True) -> subprocess.CompletedProcess:
    done = subprocess.run(["podman", "--remote", *args], capture_output=True, text=True, check=False)
    assert not check or done.returncode == 0, done
    return done


def note(pod: str, event: str) -> None:
    print(time.strftime("%T"), pod, event)
    with open("events", "a") as events:
        events.write(f"{pod} {event}\n")


def volume(pod: dict, name: str) -> Path:
    """A volume as the kubelet prepares it: it belongs to root, and to the group `fsGroup`."""
    spec = pod["spec"]
    source = next(volume for volume in spec["volumes"] if volume["name"] == name)
    folder, group = Path("volumes", pod["metadata"]["name"], name).absolute(), spec["securityContext"]["fsGroup"]
    folder.mkdir(parents=True, exist_ok=True)
    os.chown(folder, 0, group)
    folder.chmod(0o2775)
    files, mode = {}, 0o640
    if "persistentVolumeClaim" in source:
        (folder / "lost+found").mkdir(0o700, exist_ok=True)
        # Some storage drivers do this at each start, whatever `fsGroupChangePolicy` says.
        subprocess.run(["chmod", "-R", "g+rwX", folder], check=True)
    elif "secret" in source:
        data = api(f"{CORE}/secrets/{source['secret']['secretName']}")["data"]
        files = {key: base64.b64decode(value).decode() for key, value in data.items()}
        mode = source["secret"]["defaultMode"]
    elif "projected" in source:
        token = api(f"{CORE}/serviceaccounts/{spec['serviceAccountName']}/token", "POST", {})["status"]["token"]
        files = {"token": token, "namespace": pod["metadata"]["namespace"], "ca.crt": Path("ca.crt").read_text()}
    for file, text in files.items():
        (folder / file).write_text(text)
        (folder / file).chmod(mode)
    return folder


def environment(pod: dict, container: dict) -> dict[str, str]:
    values = {"KUBERNETES_SERVICE_HOST": ADDRESS, "KUBERNETES_SERVICE_PORT": "6443"}
    for variable in container["env"]:
        if "valueFrom" in variable:
            part, field = variable["valueFrom"]["fieldRef"]["fieldPath"].split(".")
            values[variable["name"]] = pod[part][field]
        else:
            values[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda name: values[name[1]], variable["value"])
    return values


def start(pod: dict, container: dict) -> None:
    name, rights = pod["metadata"]["name"], pod["spec"]["securityContext"] | container["securityContext"]
    options = [f"--name={name}", f"--hostname={name}", "--network=pods", f"--ip={pod['status']['podIP']}"]
    options += ["--no-healthcheck", "--image-volume=ignore", "--read-only-tmpfs=false", "--pull=never"]
    options += [f"--user={rights['runAsUser']}:{rights['runAsGroup']}", f"--group-add={rights['fsGroup']}"]
    options += [f"--read-only={rights['readOnlyRootFilesystem']}"]
    options += [] if rights["allowPrivilegeEscalation"] else ["--security-opt=no-new-privileges"]
    options += [f"--cap-drop={capability}" for capability in rights["capabilities"]["drop"]]
    options += [f"--sysctl={sysctl['name']}={sysctl['value']}" for sysctl in rights["sysctls"]]
    options += [f"--env={key}={value}" for key, value in environment(pod, container).items()]
    options += ["--dns-option=ndots:5", *(f"--dns-search={to}cluster.local" for to in ["licensing.svc.", "svc.", ""])]
    for mount in container["volumeMounts"]:
        access = "ro" if mount.get("readOnly") else "rw"
        options.append(f"--volume={volume(pod, mount['name'])}:{mount['mountPath']}:{access}")
    podman("run", "--detach", *options, container["image"], *container["args"])


def run(name: str) -> None:
    """The life of one pod. Its first successful probe comes as early as it ever can."""
    path, address = f"{CORE}/pods/{name}", f"10.87.0.{next(NUMBERS)}"
    api(f"{path}/binding", "POST", {"metadata": {"name": name}, "target": {"name": "host"}})
    pod = api(f"{path}/status", "PATCH", {"status": {"phase": "Running", "podIP": address}})
    [container] = pod["spec"]["containers"]
    start(pod, container)

    def passes(probe: str) -> bool:
        return podman("exec", name, *container[probe]["exec"]["command"], check=False).returncode == 0

    probe, alive, named, ready, against, due = container["readinessProbe"], False, False, False, 0, 0.0
    while "deletionTimestamp" not in api(path)["metadata"]:
        if not alive and (alive := passes("livenessProbe")):
            note(name, "alive")
        if alive and time.monotonic() >= due:
            against = against + 1 if passes("readinessProbe") != ready else 0
            due = time.monotonic() + (probe["periodSeconds"] if ready or against else 1)
        if alive and not named and (named := f"{address} " in Path("names").read_text()):
            note(name, "named")
        if against == probe["failureThreshold" if ready else "successThreshold"]:
            ready, against = not ready, 0
            note(name, "ready" if ready else "unready")
            api(f"{path}/status", "PATCH", {"status": {"conditions": [{"type": "Ready", "status": str(ready)}]}})
        time.sleep(0.5)
    note(name, "stops")
    podman("stop", f"--time={pod['spec']['terminationGracePeriodSeconds']}", name)
    note(name, f"ended with {podman('wait', name).stdout.strip()}")
    print(podman("logs", name).stderr)
    podman("rm", name)
    api(path, "DELETE", {"gracePeriodSeconds": 0})


def names() -> str:
    """The records of the Services, as a hosts file."""
    records = [
        (service["spec"]["clusterIP"], service["metadata"]["name"]) for service in api(f"{CORE}/services")["items"]
    ]
    for part in api(SLICES)["items"]:
        service = part["metadata"]["labels"]["kubernetes.io/service-name"]
        pods = [pod for pod in part["endpoints"] or [] if "hostname" in pod and pod["conditions"]["ready"]]
        records += [(pod["addresses"][0], f"{pod['hostname']}.{service}") for pod in pods]
    return "".join(f"{address} {name}.licensing.svc.cluster.local\n" for address, name in records if address != "None")


def publish(records: str) -> None:
    """Gives the records to the dnsmasq of engine.sh."""
    with PUBLISHING:
        Path("names.new").write_text(records)
        Path("names.new").replace("names")
        os.kill(int(Path("dns.pid").read_text()), signal.SIGHUP)


def main() -> None:
    seen, last = set(), ""
    while True:
        for pod in api(f"{CORE}/pods")["items"]:
            if pod["metadata"]["uid"] not in seen and not Path("hold").exists():
                seen.add(pod["metadata"]["uid"])
                threading.Thread(target=run, args=[pod["metadata"]["name"]]).start()
        if last != (last := names()):
            # Nothing is cached about the first three pods.
            threading.Timer(DNS_DELAY if len(seen) > 3 else 0, publish, [last]).start()
        time.sleep(0.5)


main()
