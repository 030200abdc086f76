"""HTTP over TLS 1.3 to a validator, with its authentication and the channel binding.

See docs/protocol/http.md, section 1; docs/protocol/certificates.md, section 3.
"""

import http.client
import io
import select
import socket
import time
from calendar import timegm
from hashlib import sha256

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from nacl.exceptions import CryptoError
from nacl.signing import VerifyKey
from OpenSSL import SSL

from encoding import Refused, decode, reading

SECONDS = 10
LARGEST_RESPONSE = 100_000


class Connection:
    """A connection to one validator. With `member` it is authenticated before anything is sent."""

    def __init__(self, endpoint, trust=None, member=None):
        host, _, port = endpoint.rpartition(":")
        self.endpoint = endpoint
        try:
            self._tls = TlsSocket(host.strip("[]"), int(port))
        except (OSError, SSL.Error, ValueError, OverflowError) as error:
            raise Refused("unreachable", f"no connection to {endpoint}: {error}") from None
        if member is not None:
            try:
                check_member(self._tls.certificate(), trust, member)
            except Refused:
                self.close()
                raise
        self._http = http.client.HTTPConnection(host)
        self._http.sock = self._tls
        self._http.auto_open = False

    @property
    def binding(self):
        return self._tls.exporter()

    def request(self, method, path, body=None):
        """Returns the body of the response; an error of the validator is raised with its code."""
        self._tls.deadline = time.monotonic() + SECONDS
        headers = {"content-type": "application/cbor"} if body is not None else {}
        try:
            self._http.request(method, path, body, headers)
            response = self._http.getresponse()
            content = response.read(LARGEST_RESPONSE + 1)
        except (OSError, SSL.Error, http.client.HTTPException, ValueError) as error:
            raise Refused("unreachable", f"no response from {self.endpoint}: {error!r}") from None
        if response.status != 200:
            raise read_error(content, self.endpoint)
        return content

    def close(self):
        self._tls.close()


class Answered(Refused):
    """An error that a validator reported, with its details."""

    def __init__(self, code, message, details):
        super().__init__(code, message)
        self.details = details


def read_error(content, endpoint):
    error = decode(content, LARGEST_RESPONSE, f"error of {endpoint}")
    if type(error) is not dict or type(error.get(1)) is not str or type(error.get(2)) is not str:
        return Refused("malformed", f"the error of {endpoint} does not have the expected form")
    return Answered(error[1], f"{endpoint}: {error[2]!r}", error.get(4) if type(error.get(4)) is dict else {})


@reading("certificate of a validator")
def check_member(certificate, trust, member):
    """Requires the key in the committee list, and the swarm's certificate of this account for it."""
    key = certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    if sha256(key).digest() != member.tls_pin:
        raise Refused("wrong-key", f"{member.endpoint} does not have the TLS key of seat {member.seat}")
    name = f"{member.account.hex()}.validator.{trust.mesh_id.hex()[:8]}.swarm.internal"
    now = time.time()
    try:
        VerifyKey(trust.group_key).verify(certificate.tbs_certificate_bytes, certificate.signature)
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        if name not in names.get_values_for_type(x509.DNSName):
            raise Refused("wrong-member", f"{member.endpoint} has the certificate of another validator")
    except (CryptoError, ValueError, x509.ExtensionNotFound):
        raise Refused("not-certified", f"the swarm has not certified the TLS key of {member.endpoint}") from None
    if not timegm(certificate.not_valid_before.timetuple()) <= now <= timegm(certificate.not_valid_after.timetuple()):
        raise Refused("expired", f"the certificate of {member.endpoint} is not valid now")


class TlsSocket:
    """The part of a socket that http.client uses, over pyOpenSSL, which unlike `ssl` exports keying material."""

    def __init__(self, host, port):
        self.deadline = time.monotonic() + SECONDS
        self._socket = socket.create_connection((host, port), timeout=SECONDS)
        self._socket.setblocking(False)
        context = SSL.Context(SSL.TLS_CLIENT_METHOD)
        context.set_min_proto_version(SSL.TLS1_3_VERSION)
        self._tls = SSL.Connection(context, self._socket)
        self._tls.set_connect_state()
        try:
            self._wait(self._tls.do_handshake)
        except (OSError, SSL.Error):
            self.close()
            raise

    @reading("certificate of a validator")
    def certificate(self):
        return self._tls.get_peer_certificate().to_cryptography()

    def exporter(self):
        """The `tls-exporter` value (RFC 9266)."""
        return self._tls.export_keying_material(b"EXPORTER-Channel-Binding", 32, b"")

    def _wait(self, step, *arguments):
        while True:
            try:
                return step(*arguments)
            except SSL.WantReadError:
                waiting = ([self._socket], [])
            except SSL.WantWriteError:
                waiting = ([], [self._socket])
            left = self.deadline - time.monotonic()
            if left <= 0 or not any(select.select(*waiting, [], left)):
                raise TimeoutError(f"no answer within {SECONDS} s")

    def sendall(self, data):
        while data:
            data = data[self._wait(self._tls.send, data):]

    def makefile(self, mode):
        return io.BufferedReader(TlsReader(self))

    def receive(self, size):
        try:
            return self._wait(self._tls.recv, size)
        except SSL.ZeroReturnError:
            return b""

    def close(self):
        self._socket.close()


class TlsReader(io.RawIOBase):
    def __init__(self, tls):
        self._tls = tls

    def readable(self):
        return True

    def readinto(self, buffer):
        data = self._tls.receive(len(buffer))
        buffer[:len(data)] = data
        return len(data)
