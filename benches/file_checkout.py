#!/usr/bin/env python3
"""Measures the CPU time of a whole C process that checks out a license from a file.

The product is src/sdk/c/examples/checkout.c with the shared library of a release. The license has a term that ends, so
each run writes the clock record. An empty program and a checkout from a server take turns with it.
"""

import argparse
import ctypes
import os
import shlex
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

TOP = Path(__file__).resolve().parent.parent
FILES = 20


class Case(NamedTuple):
    title: str
    program: Path
    variables: dict[str, str]


def run(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"`{shlex.join(map(str, command))}` has failed:\n{done.stderr}")


@contextmanager
def demo(licraft: Path, directory: Path) -> Iterator[dict[str, str]]:
    """Runs central and a cluster, and yields their variables."""
    with subprocess.Popen(
        [licraft, "demo", "--bare", "--dir", directory], stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            export = next((line for line in process.stdout or () if line.startswith("  export ")), None)
            if export is None:
                sys.exit("`licraft demo` has not started: fix the error above")
            yield dict(word.split("=", 1) for word in shlex.split(export)[1:])
        finally:
            process.terminate()


def machine_code(library: Path) -> str:
    buffer = ctypes.create_string_buffer(64)
    if not ctypes.CDLL(str(library / "liblicraft.so")).licraft_machine_code(buffer, ctypes.c_size_t(len(buffer))):
        sys.exit("this machine has no machine ID, so it can have no license file: create /etc/machine-id")
    return buffer.value.decode()


def issue_files(licraft: Path, central: str, machine: str, directory: Path) -> None:
    """Each file is another subscription, so each has its own signature and clock record."""
    directory.mkdir()
    paid_until = f"{datetime.now(UTC) + timedelta(days=365):%Y-%m-%d}"
    for number in range(FILES):
        subscription = f"FILE-{number}"
        sale = ["--customer", "ONE-PC", "--item", "ESSENTIAL=1", "--paid-until", paid_until, "--yes"]
        run(licraft, "central", "subscription", "set", subscription, *sale, "--dir", central)
        file = ["--machine", machine, "--out", f"{directory}/{number}.lic", "--yes"]
        run(licraft, "central", "license-file", "issue", subscription, *file, "--dir", central)


def cpu_milliseconds(case: Case) -> float:
    """User and system time of all threads, from the start of the process to its exit."""
    no_output = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)]
    process = os.posix_spawn(case.program, (case.program,), case.variables, file_actions=no_output)
    _, status, usage = os.wait4(process, 0)
    if status:
        sys.exit(f"{case.title}: the product has failed")
    return (usage.ru_utime + usage.ru_stime) * 1000


def compare(cases: list[Case], rounds: int) -> None:
    # The first round fills the caches, and registers the product.
    samples = [[cpu_milliseconds(case) for case in cases] for _ in range(rounds + 1)][1:]
    print("| process | median CPU time | p90 |\n|---|---|---|")
    for case, times in zip(cases, zip(*samples, strict=True), strict=True):
        print(f"| {case.title} | {statistics.median(times):.1f} ms | {statistics.quantiles(times, n=10)[-1]:.1f} ms |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("licraft", type=Path, help="the binary that runs central and the server")
    parser.add_argument("library", type=Path, nargs="?", help="a directory of src/sdk/c/build; default: a new build")
    parser.add_argument("--quick", action="store_true", help="make 5 rounds instead of 200")
    arguments = parser.parse_args()
    licraft = arguments.licraft.resolve()
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        library = (arguments.library or work / "library").resolve()
        if not arguments.library:
            run(TOP / "src/sdk/c/build", library)
        product = work / "product"
        linking = [f"-I{library}", f"-L{library}", f"-Wl,-rpath,{library}", "-llicraft"]
        run("cc", "-O2", TOP / "src/sdk/c/examples/checkout.c", *linking, "-o", product)
        (work / "empty.c").write_text("int main(void) { return 0; }\n")
        run("cc", "-O2", work / "empty.c", "-o", work / "empty")

        with demo(licraft, work / "demo") as site:
            files = work / "licenses"
            issue_files(licraft, site["LICRAFT_CENTRAL_DIR"], machine_code(library), files)
            common = {"HOME": str(work), "VENDOR_ROOT": site["VENDOR_ROOT"]}
            cases = [
                Case("an empty C program", work / "empty", common),
                Case("a checkout from one file", product, common | {"LICRAFT_LICENSE": str(files / "0.lic")}),
                Case(f"the same with {FILES} files", product, common | {"LICRAFT_LICENSE": str(files)}),
                Case("a checkout from a server", product, common | {"LICRAFT_CONNECTION": site["LICRAFT_CONNECTION"]}),
            ]
            compare(cases, 5 if arguments.quick else 200)
        if len(list(work.glob(".local/state/licraft/license-clocks/*"))) < FILES:
            sys.exit("the product has not written its clock records, so these figures are too low")


if __name__ == "__main__":
    main()
