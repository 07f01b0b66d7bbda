"""Records the README's animation by typing into a real shell that runs a real `pawl serve`.

Usage: record.py PAWL_BINARY OUTPUT.svg (or run `make recording`). Needs bash, and Debian's package termtosvg.
The only edit to the session is that pauses are shortened, so that the viewer doesn't wait for the 31-second lease.
"""

import codecs
import fcntl
import http.server
import json
import os
import pty
import secrets
import select
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

COLUMNS, ROWS = 114, 22
PROMPT = "\x1b[32m$\x1b[0m "
PROVIDER_FILE = """\
example: {amount: "250.00"}
request: {path: /refunds, json: {amount: "{{details.amount}}", reference: "{{operation_id}}"}, succeeded: [201]}
record: {result: id, operation_id: reference, details: {amount: amount}}
lookup: {path: /refunds, query: {reference: "{{operation_id}}"}, record_at: refunds}
"""
SERVER_CONFIGURATION = """\
store: sqlite:pawl.db
credentials:
  alice: {token_file: alice.token, principal: alice, rights: [execute]}
  bob: {token_file: bob.token, principal: bob, rights: [approve]}
approvals: [{kind: refund}]
kinds: {refund: {provider_file: refunds.yaml}}
"""


class Provider(http.server.BaseHTTPRequestHandler):
    """Creates a refund for every POST, without deduplication, and never responds to it. GET lists the refunds."""

    refunds: ClassVar[list[dict[str, str]]] = []

    def do_POST(self) -> None:
        refund = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.refunds.append(refund | {"id": f"re_{len(self.refunds) + 1}"})
        self.record(f"created {self.refunds[-1]['id']}, no response sent")
        self.rfile.read()  # returns when the server is killed

    def do_GET(self) -> None:
        self.record("listed the refunds")
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps({"refunds": self.refunds}).encode())

    def record(self, event: str) -> None:
        with open("provider.log", "a") as log:
            print(f"{self.command:4} /refunds  {event:31} total refunds: {len(self.refunds)}", file=log)


class Shell:
    """An interactive bash, whose output is kept as asciicast events."""

    def __init__(self, env: dict[str, str]) -> None:
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.execvpe("bash", ["bash", "--norc", "--noediting"], env | {"PS1": PROMPT, "TERM": "xterm"})
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("4H", ROWS, COLUMNS, 0, 0))
        self.start = time.monotonic()
        self.events: list[tuple[float, str, str]] = []
        self.decoder = codecs.getincrementaldecoder("utf-8")()
        self.read(60, until=PROMPT)

    def read(self, seconds: float, until: str | None = None) -> str:
        """Records the output for this long, or until it contains the text. Exits if the text doesn't appear."""
        text, deadline = "", time.monotonic() + seconds
        while select.select([self.fd], [], [], max(0, deadline - time.monotonic()))[0]:
            self.events.append((time.monotonic() - self.start, "o", self.decoder.decode(os.read(self.fd, 4096))))
            text += self.events[-1][2]
            if until and until in text:
                return text
        if until:
            sys.exit(f"the shell didn't print {until!r}, but:\n{text}")
        return text

    def type(self, line: str, until: str = PROMPT, pause: float = 0.4) -> str:
        for i in range(0, len(line), 4):
            os.write(self.fd, line[i : i + 4].encode())
            self.read(0.045)
        os.write(self.fd, b"\n")
        output = self.read(90, until)
        self.read(pause)
        return output

    def wait_until(self, condition: Callable[[], bool]) -> None:
        for _ in range(300):
            if condition():
                return
            self.read(0.1)
        sys.exit("timed out; the server's log is:\n" + Path("server.log").read_text())


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def configure(pawl: Path, port: int, provider_port: int) -> dict[str, str]:
    """Creates the configuration and the store in the current directory, and returns the shell's environment."""
    address = f"127.0.0.1:{port}"
    tokens = {name: secrets.token_hex(32) for name in ("alice", "bob")}
    for name, token in tokens.items():
        Path(f"{name}.token").write_text(token)
    Path("refunds.yaml").write_text(f"host: http://127.0.0.1:{provider_port}\n{PROVIDER_FILE}")
    Path("pawl.yaml").write_text(f"listen: {address}\n{SERVER_CONFIGURATION}")
    subprocess.run([pawl, "migrate", "--create", "--config", "pawl.yaml"], check=True)
    path = f"{pawl.parent}:{os.environ['PATH']}"
    return {
        "PATH": path,
        "HISTFILE": "",
        "PAWL_SERVER": f"http://{address}",
        "PAWL_TOKEN": tokens["alice"],
        "BOB": tokens["bob"],
    }


def perform(shell: Shell, port: int) -> None:
    shell.type("pawl serve --config pawl.yaml 2>>server.log &")
    shell.wait_until(lambda: is_listening(port))
    shell.type(
        """pawl ask ticket-42 --kind refund --details '{"amount": "250.00"}'   # Alice requests approval""", pause=1
    )
    shell.type("PAWL_TOKEN=$BOB pawl approve ticket-42   # Bob approves", until="yes", pause=1.5)
    shell.type("yes")
    shell.wait_until(Path("provider.log").exists)
    shell.type("cat provider.log   # the server's call is in flight", pause=1.2)
    shell.type("kill -9 $!; wait   # crash before the provider responds", pause=1)
    shell.type("pawl serve --config pawl.yaml 2>>server.log &")
    shell.wait_until(lambda: is_listening(port))
    status = shell.type("pawl status ticket-42 --wait 1m   # recovery starts when the lease expires", pause=1.2)
    shell.type("cat provider.log   # one refund")
    if "succeeded" not in status or len(Provider.refunds) != 1:
        sys.exit(f"expected one successful refund, but the provider has {len(Provider.refunds)}:\n{status}")


def main() -> None:
    pawl, image = (Path(arg).resolve() for arg in sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        os.umask(0o077)
        provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
        with socket.create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        shell = Shell(configure(pawl, port, provider.server_port))
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        try:
            perform(shell, port)
        finally:
            print("".join(event[2] for event in shell.events))
            os.write(shell.fd, b"\x03")
            time.sleep(0.5)
            os.write(shell.fd, b"kill -9 $(jobs -p); exit\n")
            os.waitpid(shell.pid, 0)
        os.umask(0o022)
        header = {"version": 2, "width": COLUMNS, "height": ROWS}
        Path("session.cast").write_text("".join(json.dumps(line) + "\n" for line in [header, *shell.events]))
        options = ["--template", "window_frame", "-m", "40", "--max-frame-duration", "1500", "--loop-delay", "4000"]
        subprocess.run(["termtosvg", "render", "session.cast", image, *options], check=True)


if __name__ == "__main__":
    main()
