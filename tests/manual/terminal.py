"""Runs one command line in a terminal, confirms its prompts, and prints what a user would see."""

import argparse
import os
import re
import signal
import subprocess
import sys
import termios
import textwrap

WIDTH = 100
# The answer to each prompt. An empty one accepts the default.
ANSWERS = {r"\[y/N\] $": "y", r"Name \[.*\]: $": ""}


def run(command, until):
    """Returns the exit code and the output. Stops the command, successfully, once its output matches `until`."""
    master, terminal = os.openpty()
    termios.tcsetwinsize(terminal, (50, WIDTH))
    # A dumb terminal gets no spinners.
    environment = os.environ | {"TERM": "dumb", "NO_COLOR": "1"}
    process = subprocess.Popen(["bash", "-o", "pipefail", "-c", command], stdin=terminal, stdout=terminal, stderr=terminal, env=environment)
    os.close(terminal)
    received = b""
    while chunk := read(master):
        received += chunk
        print(chunk.decode(errors="replace"), end="", file=sys.stderr, flush=True)
        text = received.decode(errors="replace").replace("\r\n", "\n")
        if until and (last := re.search(f"(?m)(?:{until}).*\n", text)):
            process.send_signal(signal.SIGTERM)
            while read(master):
                pass
            process.wait()
            return 0, text[: last.end()]
        for prompt, answer in ANSWERS.items():
            if re.search(prompt + r"\Z", text):
                os.write(master, f"{answer}\n".encode())
    return process.wait(), received.decode().replace("\r\n", "\n")


def read(master):
    try:
        return os.read(master, 65536)
    except OSError:  # Linux reports the end of a terminal as EIO.
        return b""


def generalise(text):
    """Replaces the test's directory and addresses, keeping the columns aligned, and abbreviates hashes and tokens."""

    def address(found):
        example = f"192.0.2.{int(found['server']) - 76}{found['port']}"
        return example.ljust(len(found[0])) if text.startswith("  ", found.end()) else example

    text = re.sub(r"127\.(?P<server>7[789])\.\d+\.\d+(?P<port>(:\d+)?)", address, text).replace(os.environ["HOME"], "/root")
    text = re.sub(r"\b([0-9a-f]{8})[0-9a-f]{24,}\b", r"\1…", text)
    text = re.sub(r"(--token \w{6}\.)\w{16}", r"\1…", text)
    return re.sub(r"\bmst-[\w-]+", "mst-…", text)


def cut(lines, patterns):
    """Selects lines by a list of patterns. Fails unless the list accounts for all lines.

    A regular expression selects the next run of lines that it matches. If it ends in `…`, so do those lines, after the match.
    The pattern `…` stands for any number of lines, so that the result does not depend on how much progress was printed.
    """
    shown, rest, may_skip = [], [line for line in lines if line.strip()], False
    for pattern in patterns:
        if pattern == "…":
            shown.append(pattern)
            may_skip = True
            continue
        expression = re.compile(pattern.removesuffix("…"))
        while may_skip and rest and not expression.search(rest[0]):
            del rest[0]
        if not rest or not expression.search(rest[0]):
            fail(f"expected a line that matches {pattern!r}, but found {rest[:1]}")
        while rest and (found := expression.search(rest[0])):
            line = rest.pop(0)
            shown.append(line[: found.end()] + " …" if pattern.endswith("…") else line)
        may_skip = False
    if rest and not may_skip:
        fail(f"no pattern matches {rest[0]!r}")
    return shown


def fail(message):
    """Exits with a code that no command of Muster has, so that no example expects it."""
    print(f"error: {message}", file=sys.stderr)
    sys.exit(100)


def wrap(line):
    """Wraps a long line below its last column, or with an indent. Leaves the rows of a wide table alone."""
    columns = list(re.finditer(r"\S  +", line))
    if len(line) <= WIDTH or len(columns) > 3:
        return [line]
    indent = columns[-1].end() if columns else len(line) - len(line.lstrip()) + 2
    return textwrap.wrap(line, WIDTH, subsequent_indent=" " * indent, break_long_words=False, break_on_hyphens=False)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command")
    parser.add_argument("--show", default="", help="the patterns of the lines to show, one in each line")
    parser.add_argument("--until", default="", help="stop the command after the first line that matches")
    arguments = parser.parse_args()
    code, text = run(arguments.command, arguments.until)
    lines = generalise(text).strip("\n").splitlines()
    for line in cut(lines, arguments.show.splitlines()) if arguments.show else lines:
        print(*wrap(line), sep="\n")
    return code


sys.exit(main())
