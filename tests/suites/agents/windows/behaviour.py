"""What a product on Windows expects of an SDK, checked with a real server. Run it through with-wine.

Usage: behaviour.py LICRAFT SDK DIRECTORY [INTERPRETER], with the SDK and the directory of `build`.
"""

import getpass
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

LICRAFT, SDK, BUILT, *INTERPRETER = sys.argv[1:]
DRIVES = Path(os.environ["WINEPREFIX"], "dosdevices")
HOST = [f"{BUILT}/host.exe"]
JAVA = [*INTERPRETER, "-XX:TieredStopAtLevel=1", "-cp", f"Z:{BUILT};Z:{BUILT}/licraft-agent.jar"]
DRIVER, EXAMPLE = {
    "c": ([f"{BUILT}/driver.exe"], [f"{BUILT}/checkout.exe"]),
    "go": ([f"{BUILT}/driver.exe"], [f"{BUILT}/checkout.exe"]),
    "java": ([*JAVA, "Driver"], [*JAVA, "CheckoutExample"]),
    "python": ([*INTERPRETER, f"{BUILT}/driver.py"], [*INTERPRETER, f"{BUILT}/checkout.py"]),
}[SDK]
STATE, DRAFT = {"go": ("state.json", "state.json.new"), "java": ("state.json", ".state.json.0.new")}.get(
    SDK, ("agent.json", "agent.new")
)
# Java's launcher reads its arguments in the ANSI code page.
LETTERS = "Prüfung" if SDK == "java" else "Prüfung Ελλάδα 許可 🙂"
DEADLINE = 120


def setUpModule() -> None:
    directory = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    command = [LICRAFT, "demo", "--bare", "--dir", directory]
    demo = unittest.enterModuleContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
    unittest.addModuleCleanup(demo.terminate)
    export = next(line for line in demo.stdout if line.startswith("  export "))
    os.environ.update(word.split("=", 1) for word in shlex.split(export)[1:])
    (DRIVES / "c:/clock").write_text("0 0 0")


def licraft(*arguments: str) -> Any:
    return json.loads(subprocess.check_output([LICRAFT, *arguments, "-o", "json"]))


def on_linux(path: str) -> Path:
    return DRIVES / (path[:2].lower() + path[2:].replace("\\", "/"))


def until(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, f"timed out waiting for {what}"
        time.sleep(0.1)


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2]
        self.folder = f"C:\\{self.name}"
        self.addCleanup(self.free_seats)

    def free_seats(self) -> None:
        for seat in self.seats():
            licraft("seat", "free", f"id:{seat['instanceId']}", "CONSOLE", "--yes")

    def run_program(self, *command: str, **variables: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            ["wine", *command],
            env=os.environ | variables,
            capture_output=True,
            errors="replace",
            timeout=DEADLINE,
            check=False,
        )
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr[-2000:])
        return done

    def start(self, *command: str, **variables: str) -> subprocess.Popen[str]:
        # Under Wine, Python does not start if its standard error is a file.
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        process = self.enterContext(
            subprocess.Popen(["wine", *command], env=os.environ | variables, text=True, **pipes)
        )
        self.addCleanup(process.kill)
        return process

    def driver_command(self) -> list[str]:
        settings = "clock=C:\\clock root=any pid=DRIVER product_type=Driver software_version=1.0 timeout_ms=20000"
        return [*DRIVER, f"folder={self.folder}", f"sn={self.name}", *settings.split()]

    def ask(self, driver: subprocess.Popen[str], command: str, expected: str = "ok") -> None:
        print(command, file=driver.stdin, flush=True)
        self.assertEqual(driver.stdout.readline().strip(), expected, command)

    def paused_host(self, scenario: str, argument: str, step: str) -> subprocess.Popen[str]:
        host = self.start(*HOST, scenario, argument)
        self.assertEqual(host.stdout.readline().strip(), step)
        return host

    def finish(self, process: subprocess.Popen[str]) -> None:
        output, errors = process.communicate(timeout=DEADLINE)
        self.assertEqual(process.returncode, 0, output + errors)

    def seats(self) -> list[Any]:
        return [seat for seat in licraft("seat", "list") if seat["license"] == "Operator Console"]


class EverySdk(Case):
    def test_paths(self) -> None:
        drive = self.enterContext(tempfile.TemporaryDirectory())
        (DRIVES / "q:").symlink_to(drive)
        (DRIVES / "unc/files/home").mkdir(parents=True)
        for given, real in [
            (f"C:\\{LETTERS}\\my state", None),
            ("Q:\\licensing\\", None),
            ("Q:/a/../forward/slashes", "Q:\\forward\\slashes"),
            ("\\\\files\\home\\ann", "unc/files/home/ann"),
        ]:
            with self.subTest(given):
                self.assertEqual(self.run_program(*EXAMPLE, given).stdout, "ESSENTIAL: 1\n")
                self.assertTrue((on_linux(real or given) / STATE).is_file())

    def test_long_path(self) -> None:
        path = "C:" + f"\\{'long ' * 19}name" * 3
        done = self.run_program(*EXAMPLE, path, WINEDEBUG="-all,trace+file")
        self.assertEqual(done.stdout, "ESSENTIAL: 1\n")
        self.assertTrue((on_linux(path) / STATE).is_file())
        # Wine accepts a long path without the prefix, but Windows does not. Standard libraries do the reading.
        prefixes = set(re.findall(r'CreateFileW L"([^"]*)C:[^"]*long long.* GENERIC_WRITE', done.stderr))
        self.assertEqual(prefixes, {r"\\\\?\\"})

    def test_example_uses_local_application_data(self) -> None:
        self.run_program(*EXAMPLE)
        found = list(DRIVES.glob(f"c:/users/*/AppData/Local/licraft/EXAMPLE-*@engineering-workstation-0042/{STATE}"))
        self.assertEqual(len(found), 1)

    def test_names_come_from_the_system(self) -> None:
        # In Java, a product with its own serial number must opt in.
        command = subprocess.list2cmdline([*self.driver_command(), "send_host_name=true"])
        driver = self.start(*HOST, "as-somebody-else", command)
        self.ask(driver, f"checkout {self.folder}-2 60000 CONSOLE=1")
        names = [(seat["user"], seat["host"]) for seat in self.seats()]
        self.assertEqual(names, [(getpass.getuser(), socket.gethostname())])
        self.assertGreater(len(socket.gethostname()), 15)
        self.finish(driver)

    def test_two_processes_share_a_seat_and_survive_a_killed_one(self) -> None:
        first, second = (self.start(*self.driver_command()) for _ in range(2))
        for driver in first, second:
            self.ask(driver, "register")
            self.ask(driver, "request CONSOLE=1")
        self.assertEqual([seat["count"] for seat in self.seats()], [1])
        self.ask(first, "request CONSOLE=2")
        first.kill()

        def has_released() -> bool:
            self.ask(second, "maintain")
            return [seat["count"] for seat in self.seats()] == [1]

        until("the release of the dead process's seat", has_released)
        self.ask(second, "count CONSOLE", "ok 1")

    def test_virus_scanner(self) -> None:
        driver = self.start(*self.driver_command())
        self.ask(driver, "register")
        for count, file in enumerate([STATE, DRAFT, "turn", "mutex", "process-0"], 1):
            with self.subTest(file):
                scanner = self.paused_host("scan", f"{self.folder}\\{file}", "open")
                print(file=scanner.stdin, flush=True)
                self.ask(driver, f"request BASIC={count}")
                self.ask(driver, "storage-failure")
                self.finish(scanner)

    @unittest.skipIf(SDK in ("go", "java"), "it writes notices to the product's log")
    def test_notices(self) -> None:
        driver = self.start(*self.driver_command(), LICRAFT_BORROW="1")
        self.ask(driver, f"checkout {self.folder}-2 60000 BASIC=1")
        print("notices", file=driver.stdin, flush=True)
        self.assertRegex(driver.stdout.readline(), "^ok BASIC is borrowed until 2")

    @unittest.skipIf(SDK != "python", "it is about pytest's monkeypatch.setenv, which changes os.environ")
    def test_library_sees_changes_of_the_environment(self) -> None:
        subprocess.check_output([LICRAFT, "central", "test-licenses", "FILE=1", "--out", on_linux(self.folder)])
        script = f"""import os, pathlib, licraft
licenses = pathlib.Path({self.folder!r})
del os.environ["LICRAFT_CONNECTION"]
for file in "valid.lic", "expired.lic":
    os.environ["LICRAFT_LICENSE"] = str(licenses / file)
    root = (licenses / "test-root.pem").read_text()
    try:
        with licraft.Checkout(dict(FILE=1), pid="TESTED", software_version="1", root=root) as seat:
            print(seat.count("FILE"))
    except licraft.Error as error:
        print(error.code)
"""
        Path(BUILT, "environment.py").write_text(script)
        self.assertEqual(self.run_program(*INTERPRETER, f"{BUILT}/environment.py").stdout, "1\nfile-expired\n")

    def test_system_proxy_is_not_used(self) -> None:
        key = "HKCU\\Software\\Microsoft\\Windows\\CurrentVersion\\Internet Settings"
        proxy = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        address = f"127.0.0.1:{proxy.getsockname()[1]}"
        self.run_program("reg", "add", key, "/f", "/v", "ProxyServer", "/d", address)
        self.run_program("reg", "add", key, "/f", "/v", "ProxyEnable", "/t", "REG_DWORD", "/d", "1")
        self.assertEqual(self.run_program(*EXAMPLE, self.folder).stdout, "ESSENTIAL: 1\n")
        proxy.setblocking(False)
        self.assertRaises(BlockingIOError, proxy.accept)

    def test_seats_of_a_linux_job_are_ignored(self) -> None:
        (DRIVES / "c:/seats").write_text("not for Windows")
        driver = self.start(*self.driver_command(), LICRAFT_SEATS="C:\\seats;/run/a:/run/b")
        self.ask(driver, "register")
        self.ask(driver, "request CONSOLE=1")
        self.ask(driver, "storage-failure")
        self.assertEqual(len(self.seats()), 1)


class Library(Case):
    """The DLL, which is the same for C, Python and .NET."""

    def test_product_example(self) -> None:
        arguments = [f"C:\\{LETTERS} product", *(os.environ[name] for name in ("URL", "CA", "TOKEN"))]
        self.assertEqual(self.run_program(f"{BUILT}/product.exe", *arguments).stdout, "ESSENTIAL: 1\n")
        self.assertTrue((on_linux(arguments[0]) / STATE).is_file())

    def test_ansi_path(self) -> None:
        self.run_program(*HOST, "ansi-path", "C:\\Müller")
        self.assertTrue((on_linux("C:\\Müller") / STATE).is_file())

    def test_errors_name_the_argument(self) -> None:
        errors = self.run_program(*HOST, "wrong-arguments", self.folder).stdout.splitlines()
        names = [re.match("invalid: .*`(.*)`", error)[1] for error in errors]
        self.assertEqual(names, ["user", "licenses[].tag", "licenses", "agent", "token"])

    def test_terminated_process_keeps_its_seat_for_the_lease(self) -> None:
        for runs in 1, 2:
            self.finish(self.paused_host("terminate", self.folder, "started"))
            self.assertEqual([seat["count"] for seat in self.seats()], [1] * runs)

    def test_unload_without_checkout(self) -> None:
        self.run_program(*HOST, "unload-without-checkout", self.folder)

    def test_unload_during_checkout(self) -> None:
        host = self.paused_host("unload-during-checkout", self.folder, "unloaded")
        # A run writes no file, so only a seat that outlasts its lease shows a renewal. The host checks that it has one.
        time.sleep(self.seats()[0]["leaseSeconds"])
        self.finish(host)
        self.assertEqual(self.seats(), [])

    def test_plugin_releases_when_it_is_unloaded(self) -> None:
        host = self.paused_host("unload-plugin", self.folder, "started")
        self.assertEqual(len(self.seats()), 1)
        self.finish(host)
        self.assertEqual(self.seats(), [])

    def test_plugin_lets_its_host_exit(self) -> None:
        host = self.paused_host("exit-with-plugin", self.folder, "started")
        self.finish(host)
        # The thread was killed first, so the seat lasts for its lease.
        self.assertEqual(len(self.seats()), 1)

    def test_notices_without_console(self) -> None:
        done = self.run_program(*HOST, "no-console", self.folder, LICRAFT_BORROW="1")
        self.assertRegex(done.stdout, "^ESSENTIAL is borrowed until")

    def test_libraries_have_a_version(self) -> None:
        version = re.search(r"PACKAGE_VERSION ([\d.]+)", Path(BUILT, "licraft-config-version.cmake").read_text())[1]
        for name in ("licraft", "licraft_core"):
            resource = subprocess.check_output(["x86_64-w64-mingw32-windres", f"{BUILT}/{name}.dll"], text=True)
            self.assertIn(f"FILEVERSION {', '.join(version.split('.')[:3])}, 0", resource)
            self.assertIn(f'"OriginalFilename", "{name}.dll"', resource)


if __name__ == "__main__":
    cases = ["EverySdk", "Library"] if SDK == "c" else ["EverySdk"]
    unittest.main(argv=sys.argv[:1], defaultTest=cases, verbosity=2)
