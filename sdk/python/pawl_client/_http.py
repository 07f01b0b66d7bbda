"""Sends requests to the server, over connections that are reused."""

import http.client
import json
import random
import re
import select
import socket
import ssl
import threading
import time
from collections import deque
from dataclasses import dataclass
from urllib.parse import urljoin, urlsplit

from ._clock import Backoff, Stopwatch
from ._errors import Invalid, Misconfigured, Problem
from ._json import JSON

PATIENCE = 10  # how many seconds a request is repeated
LONGEST_RESPONSE = 15
LARGEST_RESPONSE = 64 << 20
LONGEST_IDLE = 30  # a firewall can forget an idle connection without telling either end
MOST_IDLE = 64

PROBLEM_TYPES = (
    "invalid",
    "refused",
    "expired",
    "key-reused",
    "not-confirmed",
    "unavailable",
    "not-found",
    "misconfigured",
    "not-the-owner",
)


class Address:
    """Where the server is, and how this program identifies itself."""

    def __init__(self, url: str, token: str, tls: ssl.SSLContext | None) -> None:
        wrong = Misconfigured("the server's URL must be like https://pawl.example.com; set PAWL_SERVER, or pass server")
        try:
            parts = urlsplit(url)
            self._port = parts.port
        except ValueError:
            raise wrong from None
        if parts.scheme not in ("http", "https") or not parts.hostname or not re.fullmatch(r"[^@?#\s]+", url):
            raise wrong
        if not re.fullmatch(r"[!-~]*", parts.path):
            raise wrong
        if not re.fullmatch(r"[!-~]+", token):
            raise Misconfigured("the token must be visible ASCII without spaces; set PAWL_TOKEN, or pass token")
        if tls and parts.scheme == "http":
            raise Misconfigured("tls is set, so the server's URL must start with https://")
        self.url = url.rstrip("/")
        self.prefix = parts.path.rstrip("/")
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self._host = parts.hostname
        self._tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None

    def connection(self) -> http.client.HTTPConnection:
        if self._tls:
            return http.client.HTTPSConnection(self._host, self._port or 443, context=self._tls)
        return http.client.HTTPConnection(self._host, self._port or 80)

    def link(self, body: JSON) -> str | None:
        """Returns the link in a response. It is relative if the server doesn't know its own address."""
        return urljoin(self.url, body["link"]) if body.get("link") else None


@dataclass
class Response:
    status: int
    body: JSON
    watch: Stopwatch  # started before the request was sent


class Server:
    """The server as one process uses it. Any thread can send. Redirects are never followed."""

    def __init__(self, address: Address, closing: threading.Event) -> None:
        self.address = address
        self._closing = closing
        self._idle: deque[tuple[http.client.HTTPConnection, Stopwatch]] = deque()

    def send(
        self,
        path: str,
        body: JSON | None = None,
        headers: dict[str, str] | None = None,
        *,
        once: bool = False,
        last: bool = False,
        wait: float = 0,
        after_loss: str = "",
    ) -> Response:
        """Sends a POST, or a GET without a body, and raises Problem unless it succeeds.

        Unless once is set, the request is repeated for ten seconds. With last, that also holds while the client closes.
        wait is how long the server may hold the request. after_loss is the path that finds what a lost request wrote.
        """
        try:
            data = None if body is None else json.dumps(body).encode()
        except (TypeError, ValueError):
            raise Invalid("the ID, the user, the tenant, and the reason must be strings") from None
        watch = Stopwatch()
        pauses = Backoff()
        unanswered = False
        while True:
            try:
                if unanswered and after_loss and (found := self._find(after_loss, data, headers or {})):
                    return found
                return self._send_once(path, data, headers or {}, LONGEST_RESPONSE + wait)
            except Problem as problem:
                unanswered = unanswered or problem.temporary and not problem.wrote_nothing
                problem.unanswered = unanswered
                # Callers that were refused together must not return together.
                pause = max(pauses.next(), problem.retry_after) * random.uniform(1, 1.5)
                if once or not problem.temporary or watch.elapsed() + pause > PATIENCE:
                    raise
                if last:
                    time.sleep(pause)
                elif self._closing.wait(pause):
                    raise

    def _find(self, path: str, data: bytes | None, headers: dict[str, str]) -> Response | None:
        """An overloaded server would refuse a repeated request as new work, but not this one."""
        try:
            return self._send_once(path, data, headers, LONGEST_RESPONSE)
        except Problem as problem:
            if problem.type not in ("not-found", "misconfigured"):  # an older server lacks the path
                raise
            return None

    def _send_once(self, path: str, data: bytes | None, headers: dict[str, str], timeout: float) -> Response:
        address = self.address
        watch = Stopwatch()
        connection = self._connect()
        try:
            if connection.sock.gettimeout() != timeout:
                connection.sock.settimeout(timeout)
            method = "GET" if data is None else "POST"
            connection.request(method, address.prefix + path, data, {**address.headers, **headers})
            with connection.getresponse() as response:
                content = response.read(LARGEST_RESPONSE)
                if response.length or not response.isclosed() and not response.will_close:
                    raise http.client.IncompleteRead(b"")
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            raise Problem("unavailable", f"no response from {address.url}: {type(error).__name__}") from None
        if response.will_close or self._closing.is_set() or len(self._idle) >= MOST_IDLE:
            connection.close()
        else:
            self._idle.append((connection, Stopwatch()))
        return Response(response.status, _read(address.url, response, content), watch)

    def _connect(self) -> http.client.HTTPConnection:
        while idle := self._take_idle():
            connection, since = idle
            if since.elapsed() < LONGEST_IDLE and not _is_readable(connection.sock):  # else the server has closed it
                return connection
            connection.close()
        connection = self.address.connection()
        connection.timeout = LONGEST_RESPONSE
        try:
            connection.connect()
        except OSError as error:
            connection.close()
            text = f"no response from {self.address.url}: {error}; check that the server is running"
            raise Problem("unavailable", text, "unreachable") from None
        return connection

    def _take_idle(self) -> tuple[http.client.HTTPConnection, Stopwatch] | None:
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def close(self) -> None:
        while idle := self._take_idle():
            idle[0].close()


def _is_readable(connection: socket.socket) -> bool:
    if not hasattr(select, "poll"):  # Windows; elsewhere, select fails in a process with many open files
        return bool(select.select([connection], [], [], 0)[0])
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))


def _read(url: str, response: http.client.HTTPResponse, content: bytes) -> JSON:
    try:
        body = json.loads(content)
    except ValueError:
        body = None
    if response.status // 100 == 2 and response.headers.get_content_type() == "application/json":
        if isinstance(body, dict):
            return body
        raise Problem("unavailable", f"the response from {url} was cut off")
    problem = _problem(url, response, body if isinstance(body, dict) else {})
    retry_after = response.getheader("Retry-After", "")
    if re.fullmatch(r"[0-9]{1,9}", retry_after):
        problem.retry_after = int(retry_after)
    raise problem


def _problem(url: str, response: http.client.HTTPResponse, body: JSON) -> Problem:
    status = response.status
    type = str(body.get("type", "")).rpartition("/")[2]
    if type in PROBLEM_TYPES:
        return Problem(type, body.get("detail", type), body.get("reason", ""), body.get("operation"))
    if status // 100 == 3:
        text = f"{url} redirects the request with the status {status}; use the URL that it leads to"
        return Problem("misconfigured", text)
    if status == 401:
        text = f"the server {url} doesn't accept the token; check that it is complete and hasn't expired"
        return Problem("refused", text, "unauthorized")
    if status == 413:
        return Problem("invalid", "the request is too large; replace large details with their ID or hash")
    if status == 429 or status > 500 or status in (408, 500) and not type:
        text = f"the server {url} can't respond now, and its status is {status}; repeat the call"
        # A proxy can have passed the request on before its own 429.
        return Problem("unavailable", text, "overloaded" if type == "too-many-requests" else "")
    if status == 500:
        request = response.getheader("X-Request-Id", "")
        return Problem("internal", f"the server {url} has an internal error; its log says more about {request}")
    text = f"{url} doesn't respond as a Pawl server, and its status is {status}; check the URL"
    return Problem("misconfigured", text)
