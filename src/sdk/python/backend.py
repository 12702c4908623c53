"""Builds the wheel for pip and other tools (PEP 517). LICRAFT_LIBRARY names a C library that is already built."""

import base64
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tomllib
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE / "../../.."
# By the field e_machine of the ELF header.
MACHINES = {b"\x28\0": "armv7l", b"\x3e\0": "x86_64", b"\xb7\0": "aarch64"}
# By the field Machine of the PE header.
WINDOWS_TAGS = {b"\x4c\x01": "win32", b"\x64\x86": "win_amd64", b"\x64\xaa": "win_arm64"}


class UnsupportedOperation(Exception):
    """Tells a tool to build the wheel directly."""


def output(*command: str) -> bytes:
    done = subprocess.run(command, cwd=TOP, stdout=subprocess.PIPE, check=False)
    if done.returncode:
        sys.exit(f"`{' '.join(command)}` failed: fix the error above, or install a wheel of a release")
    return done.stdout


def version() -> str:
    if shutil.which("sh"):
        return output("sh", "deploy/version", "numeric").decode().strip()
    if not shutil.which("git"):
        sys.exit("the version comes from a shell script, and sh is missing: install Git for Windows, which has one")
    # Git for Windows keeps its shell out of the PATH, but runs aliases with it.
    script = (TOP / "deploy/version").resolve().as_posix()
    return output("git", "-c", "alias.run-sh=!sh", "run-sh", script, "numeric").decode().strip()


def notices(library: Path) -> bytes:
    """The license texts of the crates in the library. A release has them beside it."""
    beside = library.with_name("third-party.txt")
    if beside.exists():
        return beside.read_bytes()
    if not shutil.which("cargo"):
        sys.exit(f"the wheel needs the third-party notices: install Rust, or copy them from a release to {beside}")
    return output(sys.executable, "-X", "utf8", "deploy/sbom", "--licenses", "licraft-c")


def compile_library() -> Path:
    if not shutil.which("cargo"):
        sys.exit("licraft-agent has a library in Rust, and cargo is missing: install Rust, or a wheel of a release")
    command = "cargo rustc --locked -p licraft-c --profile small --crate-type cdylib"
    # For size, as in ../c/flags.sh.
    small = {"AWS_LC_SYS_NO_JITTER_ENTROPY": "1"}
    if os.name == "posix":
        flags = "-fno-asynchronous-unwind-tables -DMY_ASSEMBLER_IS_TOO_OLD_FOR_AVX"
        small["CFLAGS"] = f"{os.environ.get('CFLAGS', '')} {flags}"
    built = subprocess.run(
        [*command.split(), "--message-format=json-render-diagnostics"],
        cwd=TOP,
        env=os.environ | small,
        stdout=subprocess.PIPE,
        check=True,
    )
    files = [Path(name) for line in built.stdout.splitlines() for name in json.loads(line).get("filenames", [])]
    return next(file for file in reversed(files) if file.suffix in (".so", ".dylib", ".dll"))


def platform_tag(library: bytes) -> str:
    """The oldest system that can load the library. PyPI refuses a plain `linux`."""
    if library.startswith(b"MZ"):
        header = int.from_bytes(library[0x3C:0x40], "little")
        return WINDOWS_TAGS[library[header + 4 : header + 6]]
    machine = MACHINES.get(library[18:20]) or sysconfig.get_platform().rpartition("-")[2]
    if platform.system() == "Linux":
        glibc = [int(minor) for minor in re.findall(rb"\0GLIBC_2\.(\d+)", library)]
        # Rust supports nothing older than 2.17.
        return f"manylinux_2_{max(17, *glibc)}_{machine}" if glibc else f"musllinux_1_2_{machine}"
    if platform.system() == "Darwin":
        oldest = int(os.environ.get("MACOSX_DEPLOYMENT_TARGET", "11").partition(".")[0])
        return f"macosx_{max(oldest, 11)}_0_{platform.machine()}"
    return re.sub("[-.]", "_", sysconfig.get_platform())


def record(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
    return f"{name},sha256={digest},{len(data)}\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    if not (TOP / "Cargo.toml").exists():
        sys.exit("this folder is only a part of the sources: install from the whole repository, or a wheel")
    project = tomllib.loads((HERE / "pyproject.toml").read_text("utf-8"))["project"]
    project["version"] = version()
    library = Path(os.environ.get("LICRAFT_LIBRARY") or compile_library())
    name, tag = f"licraft_agent-{project['version']}", f"py3-none-{platform_tag(library.read_bytes())}"
    info, wheel = f"{name}.dist-info", f"{name}-{tag}.whl"
    metadata = (
        "Metadata-Version: 2.4\nName: {name}\nVersion: {version}\nSummary: {description}\n"
        "License-Expression: {license}\nLicense-File: LICENSE\nLicense-File: third-party.txt\n"
        "Requires-Python: {requires-python}\nDescription-Content-Type: text/markdown\n\n"
    ).format_map(project)
    sources = sorted(HERE.glob("licraft/**/*.py"))
    files = {file.relative_to(HERE).as_posix(): file.read_bytes() for file in sources} | {
        "licraft/py.typed": b"",
        f"licraft/liblicraft{library.suffix}": library.read_bytes(),
        f"{info}/licenses/LICENSE": (TOP / "LICENSE").read_bytes(),
        f"{info}/licenses/third-party.txt": notices(library),
        f"{info}/METADATA": metadata.encode() + (HERE / project["readme"]).read_bytes(),
        f"{info}/entry_points.txt": b"[pyinstaller40]\nhook-dirs = licraft._pyinstaller:hook_directories\n",
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nGenerator: licraft\nRoot-Is-Purelib: false\nTag: {tag}\n".encode(),
    }
    files[f"{info}/RECORD"] = ("".join(record(*file) for file in files.items()) + f"{info}/RECORD,,\n").encode()
    with zipfile.ZipFile(Path(wheel_directory, wheel), "w") as archive:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return wheel


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("the sources are the whole repository; build a wheel, as with `python -m build --wheel`")


if __name__ == "__main__":
    build_wheel(sys.argv[1])
