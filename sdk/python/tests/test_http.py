"""The connection to the server."""

import asyncio
import http.client
import socket
from contextlib import closing
from unittest import mock

from pawl_client import Misconfigured, Pawl, Unavailable
from pawl_client._connection import Connection

from .support import KIND, TIMEOUT, ServerTestCase, once, succeeded


class HTTPTest(ServerTestCase):
    def test_deadline_ends_a_call_to_a_silent_server(self) -> None:
        self.assertRaises(Misconfigured, Pawl, deadline=0)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            pawl = Pawl(f"http://127.0.0.1:{silent.getsockname()[1]}", deadline=0.05)
            self.addCleanup(pawl.close)
            action = pawl.action(KIND, outcome=succeeded)(lambda call: None)
            self.assertRaisesRegex(Unavailable, "deadline", action.once, "a", {}, check=False)
            self.assertRaisesRegex(Unavailable, "deadline", asyncio.run, action.once_async("a", {}, check=False))

    def test_tracers_see_each_request_and_its_response(self) -> None:
        connection = http.client.HTTPConnection
        request, getresponse, seen = connection.request, connection.getresponse, []

        def trace_response(instance: http.client.HTTPConnection) -> http.client.HTTPResponse:
            response = getresponse(instance)
            seen.append((response.getcode(), response.reason, response.getheader("Content-Type")))
            return response

        with (
            mock.patch.object(connection, "request", autospec=True, side_effect=request) as traced,
            mock.patch.object(connection, "getresponse", trace_response),
        ):
            once(self.action(lambda call: None))
        self.assertEqual(traced.call_count, len(seen))
        self.assertEqual(seen[-1], (200, "OK", "application/json"))

    def test_each_form_of_a_response_is_read(self) -> None:
        ok = b"HTTP/1.1 200 OK\r\n"
        chunked = ok + b"Transfer-Encoding: Chunked\r\n\r\n"
        complete = {
            ok + b"content-LENGTH:  2 \r\n\r\n{}": True,
            b"HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\n" + ok + b"Content-Length: 2\r\n\r\n{}": True,
            chunked + b"1;a=b\r\n{\r\n01\r\n}\r\n0\r\nTrailer: a\r\n\r\n": True,
            ok + b"Connection: Close\r\nContent-Length: 2\r\n\r\n{}": False,
            ok + b"Connection: close\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\n{}": False,
            b"HTTP/1.0 200\nContent-Length: 2\n\n{}": False,
        }
        cut = [response[:end] for response in complete for end in range(response.index(b"}") + 1)]
        invalid = [b"SSH-2.0\r\n", chunked + b"-1\r\n", chunked + b"1\r\n{}\r\n0\r\n\r\n", ok + b"a: b\r\n" * 300]
        invalid += [ok + b"Content-Length: 9999999999\r\n\r\n{}", b"HTTP/1.1 409 Conflict\r\nContent-"]
        invalid += [b"HTTP/1.1 103 Early Hints\r\n\r\n" * 100 + ok + b"\r\n{}"]
        with socket.create_server(("127.0.0.1", 0)) as listener:

            def read(response: bytes) -> tuple[bytes, bool]:
                with (
                    closing(Connection(*listener.getsockname(), None, TIMEOUT)) as client,
                    listener.accept()[0] as peer,
                ):
                    self.assertTrue(client.is_usable())
                    peer.sendall(response)
                    peer.shutdown(socket.SHUT_WR)
                    return client.exchange("/", None, {}, TIMEOUT).body, client.stays_open

            for response, stays_open in {**complete, ok + b"\r\n{}": False}.items():
                self.assertEqual(read(response), (b"{}", stays_open), response)
            for response in cut + invalid:
                self.assertRaises(OSError, read, response)
            self.assertRaisesRegex(OSError, "invalid chunk", read, chunked + b"-1\r\n")  # before it reads the rest

    def test_header_has_its_first_value_without_padding(self) -> None:
        with (
            socket.create_server(("127.0.0.1", 0)) as listener,
            closing(Connection(*listener.getsockname(), None, TIMEOUT)) as client,
            listener.accept()[0] as peer,
        ):
            peer.sendall(b"HTTP/1.1 429 Slow\r\nRetry-After: 2 \r\nRetry-After: 9\r\nContent-Length: 0\r\n\r\n")
            self.assertEqual(client.exchange("/", None, {}, TIMEOUT).headers["retry-after"], "2")
