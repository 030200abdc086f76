"""verify.py rustls|cryptography FOLDER...: prints a verdict for each folder with root.pem, chain.pem and key.pem."""
import contextlib
import ssl
import sys
from pathlib import Path

import rtls
from cryptography import x509
from cryptography.x509 import verification


def by_cryptography(folder, chain, name):
    roots = verification.Store(x509.load_pem_x509_certificates((folder / "root.pem").read_bytes()))
    verification.PolicyBuilder().store(roots).build_server_verifier(name).verify(chain[0], chain[1:])


def by_rustls(folder, _, name):
    """Runs a handshake in memory, with OpenSSL as the server."""
    serving, asking = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), rtls.SSLContext(rtls.PROTOCOL_TLS_CLIENT)
    serving.load_cert_chain(folder / "chain.pem", folder / "key.pem")
    asking.load_verify_locations(str(folder / "root.pem"))
    to_server, from_server, to_client, from_client = ssl.MemoryBIO(), ssl.MemoryBIO(), rtls.MemoryBIO(), rtls.MemoryBIO()
    server = serving.wrap_bio(to_server, from_server, server_side=True)
    client = asking.wrap_bio(to_client, from_client, server_hostname=str(name.value))
    for _ in range(5):
        with contextlib.suppress(rtls.SSLWantReadError):
            return client.do_handshake()
        to_server.write(from_client.read())
        with contextlib.suppress(ssl.SSLWantReadError):
            server.do_handshake()
        to_client.write(from_server.read())
    raise TimeoutError("the handshake does not end")


verify = {"rustls": by_rustls, "cryptography": by_cryptography}[sys.argv[1]]
for path in map(Path, sys.argv[2:]):
    certificates = x509.load_pem_x509_certificates((path / "chain.pem").read_bytes())
    try:
        verify(path, certificates, certificates[0].extensions.get_extension_for_class(x509.SubjectAlternativeName).value[0])
        print("accepted")
    except (rtls.SSLError, verification.VerificationError) as refusal:
        print(repr(refusal))
