"""A minimal HTTP/1.1 client connection.

It replaces http.client, which parses headers with the email parser. That alone takes longer than everything else that
this package does.
"""

import contextlib
import re
import select
import socket
import ssl
from dataclasses import dataclass

from ._clock import Stopwatch

MAX_LINE_BYTES = 64 << 10
MAX_HEADERS = 200
MAX_BODY_BYTES = 64 << 20
MAX_IDLE_SECONDS = 30  # a firewall can drop an idle connection without notifying either end

_STATUS_LINE = re.compile(rb"HTTP/1\.([01]) ([0-9]{3})\b")
_LENGTH = re.compile(r"[0-9]{1,10}")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,8})[ \t]*[;\r\n]")


class MalformedResponse(OSError):
    """The response is truncated, too large, or not valid HTTP."""


@dataclass
class RawResponse:
    status: int
    headers: dict[str, str]  # names are lowercase
    body: bytes


class Connection:
    """One connection. It never resends or reconnects, so its user knows about every attempt."""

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

    def exchange(self, request: bytes, timeout: float) -> RawResponse:
        """Sends a request and reads the response, skipping 1xx responses.

        Raises OSError if no complete response arrives. The caller must then close the connection.
        """
        if self._socket.gettimeout() != timeout:
            self._socket.settimeout(timeout)
        self._socket.sendall(request)
        status = 100
        while status < 200:
            status_line = _STATUS_LINE.match(self._read_line())
            if not status_line:
                raise MalformedResponse("the response isn't HTTP")
            status = int(status_line[2])
            headers = self._read_headers()
            self.stays_open = status_line[1] == b"1" and "close" not in headers.get("connection", "").lower()
        response = RawResponse(status, headers, b"" if status in (204, 304) else self._read_body(headers))
        self._idle = Stopwatch()
        return response

    def _read_line(self) -> bytes:
        line = self._file.readline(MAX_LINE_BYTES)
        if not line.endswith(b"\n"):
            raise MalformedResponse("the connection was closed")
        return line

    def _read_headers(self) -> dict[str, str]:
        headers: dict[str, str] = {}
        for _ in range(MAX_HEADERS):
            line = self._read_line().rstrip()
            if not line:
                return headers
            name, _colon, value = line.decode("latin-1").partition(":")
            headers[name.lower()] = value.strip()
        raise MalformedResponse("the response has too many headers")

    def _read_body(self, headers: dict[str, str]) -> bytes:
        if headers.get("transfer-encoding", "").lower() == "chunked":
            return self._read_chunks()
        if "content-length" not in headers:
            self.stays_open = False
            return self._file.read(MAX_BODY_BYTES)
        if not _LENGTH.fullmatch(headers["content-length"]):
            raise MalformedResponse("the response has an invalid length")
        return self._read_exactly(int(headers["content-length"]), MAX_BODY_BYTES)

    def _read_chunks(self) -> bytes:
        body = bytearray()
        while size := _CHUNK_SIZE.match(self._read_line()):
            length = int(size[1], 16)
            if length == 0:
                self._read_headers()  # the trailers
                return bytes(body)
            body += self._read_exactly(length, MAX_BODY_BYTES - len(body))
            if self._read_line().strip():
                break
        raise MalformedResponse("the response has an invalid chunk")

    def _read_exactly(self, length: int, limit: int) -> bytes:
        if length > limit:
            raise MalformedResponse("the response is too large")
        data = self._file.read(length)
        if len(data) < length:
            raise MalformedResponse("the response was cut off")
        return data

    def is_usable(self) -> bool:
        """Reports whether this idle connection can be reused. A readable socket means that the server closed it."""
        if self._idle.elapsed() > MAX_IDLE_SECONDS:
            return False
        if not hasattr(select, "poll"):  # Windows; elsewhere, select fails in a process with many open files
            return not select.select([self._socket], [], [], 0)[0]
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return not poll.poll(0)

    def interrupt(self) -> None:
        """Aborts an exchange that is blocked in another thread."""
        with contextlib.suppress(OSError):
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # SSLSocket.shutdown isn't thread-safe

    def close(self) -> None:
        self._file.close()
        self._socket.close()
