"""One HTTP/1.1 connection.

http.client reads headers with the e-mail parser, and that alone takes longer than all other work of this package.
"""

import contextlib
import re
import select
import socket
import ssl
from dataclasses import dataclass

from ._clock import Stopwatch

LONGEST_LINE = 64 << 10
MOST_HEADERS = 200
LARGEST_BODY = 64 << 20
LONGEST_IDLE = 30  # a firewall can forget an idle connection without telling either end

_STATUS_LINE = re.compile(rb"HTTP/1\.([01]) ([0-9]{3})\b")
_LENGTH = re.compile(r"[0-9]{1,10}")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,8})[ \t]*[;\r\n]")


class Garbled(OSError):
    """The response was cut off, is too large, or isn't HTTP."""


@dataclass
class Message:
    status: int
    headers: dict[str, str]  # with names in lowercase
    body: bytes


class Connection:
    """It sends each request exactly once, and never connects again."""

    def __init__(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> None:
        self._socket = socket.create_connection((host, port), timeout)
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                self._socket = tls.wrap_socket(self._socket, server_hostname=host)
        except OSError:
            self._socket.close()
            raise
        self._file = self._socket.makefile("rb")
        self._idle = Stopwatch()
        self.stays_open = True

    def exchange(self, request: bytes, timeout: float) -> Message:
        """Raises OSError if there is no complete response. Close the connection then."""
        if self._socket.gettimeout() != timeout:
            self._socket.settimeout(timeout)
        self._socket.sendall(request)
        status = 100
        while status < 200:
            start = _STATUS_LINE.match(self._line())
            if not start:
                raise Garbled("the response isn't HTTP")
            status = int(start[2])
            headers = self._headers()
            self.stays_open = start[1] == b"1" and "close" not in headers.get("connection", "").lower()
        message = Message(status, headers, b"" if status in (204, 304) else self._body(headers))
        self._idle = Stopwatch()
        return message

    def _line(self) -> bytes:
        line = self._file.readline(LONGEST_LINE)
        if not line.endswith(b"\n"):
            raise Garbled("the connection was closed")
        return line

    def _headers(self) -> dict[str, str]:
        headers: dict[str, str] = {}
        for _ in range(MOST_HEADERS):
            line = self._line().rstrip()
            if not line:
                return headers
            name, _colon, value = line.decode("latin-1").partition(":")
            headers[name.lower()] = value.strip()
        raise Garbled("the response has too many headers")

    def _body(self, headers: dict[str, str]) -> bytes:
        if headers.get("transfer-encoding", "").lower() == "chunked":
            return self._chunks()
        if "content-length" not in headers:
            self.stays_open = False
            return self._file.read(LARGEST_BODY)
        if not _LENGTH.fullmatch(headers["content-length"]):
            raise Garbled("the response has an invalid length")
        return self._exactly(int(headers["content-length"]), LARGEST_BODY)

    def _chunks(self) -> bytes:
        body = bytearray()
        while size := _CHUNK_SIZE.match(self._line()):
            length = int(size[1], 16)
            if length == 0:
                self._headers()  # the trailers
                return bytes(body)
            body += self._exactly(length, LARGEST_BODY - len(body))
            if self._line().strip():
                break
        raise Garbled("the response has an invalid chunk")

    def _exactly(self, length: int, most: int) -> bytes:
        if length > most:
            raise Garbled("the response is too large")
        data = self._file.read(length)
        if len(data) < length:
            raise Garbled("the response was cut off")
        return data

    def is_usable(self) -> bool:
        """An idle connection that has something to read was closed by the server."""
        if self._idle.elapsed() > LONGEST_IDLE:
            return False
        if not hasattr(select, "poll"):  # Windows; elsewhere, select fails in a process with many open files
            return not select.select([self._socket], [], [], 0)[0]
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return not poll.poll(0)

    def interrupt(self) -> None:
        """Ends another thread's exchange."""
        with contextlib.suppress(OSError):
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # the method of SSLSocket isn't safe with threads

    def close(self) -> None:
        self._file.close()
        self._socket.close()
