"""HTTP without TLS (docs/protocol/http.md, "Routes without TLS"). Callers verify the signatures in every answer."""

import http.client
import socket
import threading
from contextlib import closing, suppress

from encoding import Refused, decode

SECONDS = 15
LARGEST_ANSWER = 100_000


def ask(address, path, body=None):
    """Returns the body of a validator's answer. Its refusal is raised with its code, which anybody can have forged."""
    try:
        with closing(http.client.HTTPConnection(address, timeout=SECONDS)) as connection:
            connection.connect()
            # The socket's timeout alone would let a server send one byte at a time for ever.
            deadline = threading.Timer(SECONDS, cut_off, [connection.sock])
            deadline.start()
            try:
                headers = {"content-type": "application/cbor"} if body else {}
                connection.request("POST" if body else "GET", path, body, headers)
                response = connection.getresponse()
                content = response.read(LARGEST_ANSWER + 1)
            finally:
                deadline.cancel()
    except (OSError, http.client.HTTPException, ValueError, OverflowError) as error:
        raise Refused("unreachable", f"no answer without TLS: {error!r}") from None
    if response.status == 200:
        return content
    error = decode(content, LARGEST_ANSWER, "error")
    if type(error) is not dict:
        raise Refused("malformed", "the error does not have the expected form")
    raise Refused("refused", f"{error.get(1)!r} (unconfirmed): {error.get(2)!r}")


def cut_off(connection):
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
