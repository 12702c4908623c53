"""Prints each example of `--help` and of the manual that names a path: its source, a tab, its text and a null byte.

The arguments are the command that runs licraft.
"""

import re
import shlex
import subprocess
import sys
from pathlib import Path

PATH = re.compile(
    r"""(^|[\s=@"'])(
        (~|\.|\$\w+)?/\w                                        # /etc, ./solve, ~/file, $WORK/mine
        | (~/|\.)\.?[a-z]+/ | [a-z]+/[a-z*]                     # ~/.zfunc/, deploy/package
        | [\w*.-]*[\w*]\.(?!(com|net|example|x)\b)[a-z]\w*(?=$|[\s"')])  # a file, but no host or version
    )
    | \s@\w | \s[<>]+\s*[\w.]                                   # @login, a redirection
    | --[a-z-]*(file|dir|out)\s(?!-)""",
    re.VERBOSE,
)


def commands(lines):
    """Joins the lines that a backslash or an open quote continues, and drops comments."""
    text = ""
    for line in lines:
        text += line.strip()
        try:
            shlex.split(text, comments=True)
        except ValueError:
            text = text.removesuffix("\\").rstrip() + " "
            continue
        yield re.sub(r"(^|\s+)#.*", "", text)
        text = ""


def in_blocks(markdown):
    for _, language, block in re.findall(r"^( *)```(\w*)\n(.*?)^\1```", markdown, re.MULTILINE | re.DOTALL):
        if block.startswith("#!"):
            yield block.strip()
        elif language == "console":
            yield from commands(re.findall(r"^\$ (.*)", block, re.MULTILINE))
        elif language in ("", "sh", "bash"):
            yield from commands(block.splitlines())


def in_help(command, seen):
    """The examples of this command and of all below it. A line that the help wraps stays broken, as in a shell."""
    if command in seen:
        return
    seen.add(command)
    short, long = (
        subprocess.check_output([*sys.argv[1:], *command.split(), option], stdin=subprocess.DEVNULL, text=True)
        for option in ("-h", "--help")
    )
    for text in (short, long):
        for section in re.findall(r"^Examples:\n((?:  .*\n)+)", text, re.MULTILINE):
            yield from commands(section.splitlines())
    yield from in_blocks(long)
    for section in re.findall(r"^(?:Get started|.*[Cc]ommands|Advanced):\n((?:  .*\n)+)", short, re.MULTILINE):
        # Either a task and its commands, or a command and its description.
        is_by_task = section[2].isupper()
        names = r"(?:  |, )([a-z][a-z-]*)" if is_by_task else r"^  ([a-z][a-z-]*)"
        for name in re.findall(names, section, re.MULTILINE):
            if name != "help":
                yield from in_help(f"{command} {name}".strip(), seen)


def examples():
    seen = set()
    # No help lists `man`.
    for command in ["", "man"]:
        yield from (("--help", text) for text in in_help(command, seen))
    for page in [Path("README.md"), *sorted(Path("docs").glob("*.md"))]:
        yield from ((page, text) for text in in_blocks(page.read_text()))


for source, text in dict.fromkeys(examples()):
    # Neither an interpreter nor a comparison in arithmetic counts.
    if PATH.search(re.sub(r"^#!.*|\$\(\(.*\)\)", "", text)):
        print(source, text, sep="\t", end="\0")
