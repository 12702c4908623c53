"""Runs each scenario with and without a wrapper, and compares what the caller and the command observe.

usage: differential.py WRAPPER...

Run it in its own PID namespace, which also removes what the scenarios leave behind.
"""

import fcntl
import os
import resource
import select
import shlex
import signal
import subprocess
import sys
import tempfile
import termios
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from itertools import product
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGRTMAX, SIGSTOP, SIGTERM, SIGTSTP

PATIENCE = 30
JOB_CONTROL = [SIGTSTP, signal.SIGTTIN, signal.SIGTTOU, SIGCONT]
ORDINARY = sorted(signal.valid_signals() - {SIGKILL, SIGSTOP, SIGRTMAX, *JOB_CONTROL})
FATAL = [number for number in ORDINARY if number < 35 and number.name not in ("SIGCHLD", "SIGURG", "SIGWINCH")]
RECORD = """
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
name = "command" if os.fork() else "child"
with open(name + ".signals", "w", buffering=1) as log:
    print(os.getpid(), file=open(name, "w"), flush=True)
    while True:
        print(signal.sigwaitinfo(signal.valid_signals()).si_signo, file=log)
"""
RECORDER = [sys.executable, "-S", "-c", RECORD]
SLEEPER = ["sh", "-c", "echo $$ > command; exec sleep 600"]


def until(what, condition):
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f"{what} did not come"
        time.sleep(0.02)
    return result


def read(path):
    with suppress(FileNotFoundError, ProcessLookupError):
        return Path(path).read_text()
    return ""


def pid_of(name):
    return int(until(f"the {name}", lambda: read(name)))


def state_and_parent(pid):
    return read(f"/proc/{pid}/stat").rpartition(") ")[2].split()[:2] or ["Z", "0"]


def reaches(state, pid):
    until(f"the state {state}", lambda: state_and_parent(pid)[0] == state)


class Job:
    """A process group, with pipes or as a session on a terminal."""

    def __init__(self, words, medium, prepare=lambda: None, **options):
        def in_child():
            if medium == "terminal":
                os.setsid()
                fcntl.ioctl(0, termios.TIOCSCTTY, 0)
            else:
                os.setpgid(0, 0)
            for number in ORDINARY + JOB_CONTROL:
                signal.signal(number, signal.SIG_DFL)
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            prepare()

        if medium == "terminal":
            self.input, stdin = os.openpty()
            self.output = self.input
            stdout = os.dup(stdin)
        else:
            stdin, self.input = os.pipe()
            self.output, stdout = os.pipe()
        options.setdefault("stderr", stdout)
        # `preexec_fn` is safe, because this program has no threads.
        self.process = subprocess.Popen(words, stdin=stdin, stdout=stdout, preexec_fn=in_child, **options)  # noqa: PLW1509
        self.pid = self.process.pid
        os.close(stdin)
        os.close(stdout)

    def send(self, audience, *numbers):
        targets = [-self.pid if audience == "group" else self.pid]
        if audience in ("parents first", "children first"):
            parents = {int(pid): int(state_and_parent(pid)[1]) for pid in os.listdir("/proc") if pid.isdigit()}
            for target in targets:
                targets.extend(pid for pid, parent in parents.items() if parent == target)
        for number, target in product(numbers, targets[::-1] if audience == "children first" else targets):
            with suppress(ProcessLookupError):
                os.kill(target, number)

    def type(self, text):
        os.write(self.input, text.encode())

    def event(self, kind):
        info = until("a change of the job", lambda: os.waitid(os.P_PID, self.pid, kind | os.WNOHANG))
        return info.si_code, info.si_status

    def status(self):
        return self.process.wait(PATIENCE)

    def recorded(self):
        """The highest signal is delivered last, so it marks the end of each record."""
        return flush("command.signals", self.pid), flush("child.signals", pid_of("child"))


def flush(log, pid):
    known = len(read(log))
    os.kill(pid, SIGRTMAX)
    until("the last signal", lambda: str(int(SIGRTMAX)) in read(log)[known:].split())
    return sorted(map(int, read(log).split()))


def read_to_end(descriptor):
    text = b""
    # A terminal ends with EIO.
    with suppress(OSError):
        while True:
            assert select.select([descriptor], [], [], PATIENCE)[0], f"no end after {text}"
            if not (more := os.read(descriptor, 4096)):
                break
            text += more
    return text


def recorder(wrapper, medium):
    job = Job(wrapper + RECORDER, medium)
    pid_of("command")
    pid_of("child")
    return job


def caught_signals(wrapper, medium, audience):
    job = recorder(wrapper, medium)
    # CONT would discard pending stop signals.
    job.send(audience, *ORDINARY, *JOB_CONTROL[:-1])
    job.recorded()
    job.send(audience, SIGCONT)
    return job.recorded()


def terminal_signals(wrapper):
    job = recorder(wrapper, "terminal")
    job.type("\x03\x1c\x1a")
    termios.tcsetwinsize(job.input, (40, 100))
    until("four signals", lambda: len(read("child.signals").split()) >= 4)
    job.recorded()
    os.close(job.input)
    until("the hangup", lambda: str(int(SIGCONT)) in read("command.signals").split())
    return job.recorded()


def death(wrapper, medium, audience, number):
    job = Job(wrapper + SLEEPER, medium)
    command = pid_of("command")
    until("sleep", lambda: read(f"/proc/{command}/comm") == "sleep\n")
    job.send(audience, number)
    reaches("Z", command)
    return job.status()


def stop_and_continue(wrapper, audience, number):
    job = Job(wrapper + SLEEPER, "pipe")
    command = pid_of("command")
    events = []
    for sent, kind, state in [(number, os.WSTOPPED, "T"), (SIGCONT, os.WCONTINUED, "S")]:
        if audience == "command":
            os.kill(command, sent)
        else:
            job.send(audience, sent)
        events.append(job.event(kind))
        reaches(state, command)
    job.send("process", SIGTERM)
    return events, job.status()


def shell(wrapper, line):
    """Ctrl-Z, `fg`, input and Ctrl-C in an interactive shell."""
    # All commands of a pipeline keep running (hence descriptor 3): the status after Ctrl-Z depends on which have ended.
    reader = shlex.join([*wrapper, "sh", "-c", "echo $$ > command; exec cat /dev/tty 3>&1 > typed"])
    job = Job(["bash", "--norc", "--noediting", "+o", "history", "-i"], "terminal")
    Path("script").write_text(f"{reader}; echo went on >> codes")
    job.type(line.format(reader) + "\n")
    command = pid_of("command")
    if "|" in line:
        pid_of("consumer")
    if not line.endswith("&"):
        job.type("\x1a")
    reaches("T", command)
    until("the prompt", lambda: os.tcgetpgrp(job.input) == job.pid)
    job.type("echo $? >> codes; until jobs -s | grep -q .; do sleep 0.02; done; fg\n")
    reaches("S", command)
    job.type("hello\n")
    until("the input", lambda: read("typed"))
    job.type("\x03")
    until("the prompt", lambda: os.tcgetpgrp(job.input) == job.pid)
    job.type("echo $? >> codes; exit\n")
    return job.status(), read("codes"), read("typed")


def own_group(wrapper, number):
    job = Job([*wrapper, "timeout", "600", *SLEEPER], "pipe")
    command = pid_of("command")
    # Until `timeout` has stored the ID of its child, it exits at a signal instead of passing it on.
    reaches("S", int(state_and_parent(command)[1]))
    job.send("group", number)
    reaches("Z", command)
    return job.status()


def script(wrapper, medium, text):
    job = Job([*wrapper, "sh", "-c", text], medium)
    return job.status(), read_to_end(job.output)


def daemon(wrapper):
    """The only difference is the message that names the daemon."""
    status, output = script(wrapper, "pipe", "setsid sleep 600 > /dev/null 2>&1 & exit 3")
    return status, [line for line in output.splitlines() if not line.startswith(b"licraft: ")]


def inheritance(wrapper, ignored, blocked):
    def prepare():
        for number in ignored:
            signal.signal(number, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_SETMASK, blocked)

    fields = "^(SigBlk|SigIgn|Umask|THP_enabled|Max )"
    job = Job([*wrapper, "grep", "-hE", fields, "/proc/self/status", "/proc/self/limits"], "pipe", prepare)
    return read_to_end(job.output), job.status()


def closed_pipes(wrapper):
    ours, theirs = os.pipe()
    text = f"echo out; echo extra >&{theirs}; exec sleep 600 <&- >&- {theirs}>&-"
    job = Job([*wrapper, "bash", "-c", text], "pipe", pass_fds=[theirs], stderr=subprocess.DEVNULL)
    os.close(theirs)
    assert select.select([job.input], [], [], PATIENCE)[0], "standard input stays open"
    return read_to_end(job.output), read_to_end(ours)


def scenarios():
    media = ["pipe", "terminal"]
    audiences = ["process", "group", "parents first", "children first"]
    yield from product([caught_signals], media, audiences)
    yield from product([death], media, audiences, [SIGINT, SIGKILL])
    yield from product([death], ["pipe"], ["process"], FATAL)
    if os.environ.get("LICRAFT_TEST_ALL"):
        yield from product([death], media, audiences, FATAL)
    yield from product([stop_and_continue], [*audiences, "command"], [SIGTSTP, SIGSTOP])
    pipeline = "sleep 600 | {} | sh -c 'echo $$ > consumer; exec cat'"
    yield from product([shell], ["{}", "{} < /dev/null", pipeline, "{} &", "bash script"])
    yield from product([own_group], [SIGTERM, SIGKILL])
    yield from product([script], media, ["exit 143", "kill 0", "ls /proc/self/fd; test -t 0 -a -t 1 -a -t 2"])
    yield script, "pipe", "env | grep -Ev '^(LICRAFT_TOKEN|LICRAFT_SEATS|PWD)=' | sort | cksum"
    yield (daemon,)
    yield script, "pipe", "(while kill -0 $$; do sleep 0.1; done 2> /dev/null; echo late) &"
    yield inheritance, [], []
    yield inheritance, [SIGHUP, SIGINT, signal.SIGPIPE, signal.SIGCHLD], [SIGTERM, SIGRTMAX]
    yield (terminal_signals,)
    yield (closed_pipes,)


def compare(case):
    scenario, *arguments = case
    name = f"{scenario.__name__}{arguments}"
    observed = []
    for wrapper in [], sys.argv[1:]:
        with tempfile.TemporaryDirectory() as directory:
            os.chdir(directory)
            try:
                observed.append(scenario(wrapper, *arguments))
            except (AssertionError, OSError, subprocess.TimeoutExpired) as error:
                return f"{name} {'with' if wrapper else 'without'} the wrapper: {error}"
    return None if observed[0] == observed[1] else f"{name}\n  without: {observed[0]}\n  with:    {observed[1]}"


if __name__ == "__main__":
    with ProcessPoolExecutor(4) as pool:
        results = list(pool.map(compare, scenarios()))
    differences = [result for result in results if result]
    print(*differences, f"{len(differences)} of {len(results)} scenarios differ", sep="\n")
    sys.exit(bool(differences))
