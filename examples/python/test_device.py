"""Checks this client against the examples in bytes of the protocol: python3 -m unittest"""

import json
import unittest
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import cbor2
from nacl.signing import SigningKey

from clock import UNKNOWN
from credential import check_proof, is_revoked, read_certificate, read_proof
from encoding import CERTIFICATE, REQUEST, Refused, encode, ed25519_key, sign1
from heads import HeadMemory
from message import verify_message
from presentation import answer, judge
from trust import MESH_EXTENSION, Pins, read_mesh_extension, read_trust

EXAMPLES = Path(__file__).parents[2] / "docs" / "examples"


def example(name):
    return json.loads((EXAMPLES / f"{name}.json").read_text())


def data(name, *fields):
    value = example(name)
    for field in fields:
        value = value[field]
    return bytes.fromhex(value)


LEDGER, SHOWN = example("ledger-digests"), example("presentation")
PINS = Pins(data("bundle", "rootFingerprint"), bytes.fromhex(LEDGER["meshId"]), LEDGER["chainId"],
            bytes.fromhex(LEDGER["contracts"]["anchor"].removeprefix("0x")))
NOW = SHOWN["now"]
BUNDLE, ANSWER = data("bundle", "bundle"), data("presentation", "ed25519")
CHALLENGE, AUDIENCE, SCOPE = data("presentation", "challenge"), SHOWN["audience"], "geo:u33"


class Examples(unittest.TestCase):
    def setUp(self):
        self.trust = read_trust(BUNDLE, PINS, NOW)

    def judge(self, presentation=ANSWER, **changes):
        expected = {"trust": self.trust, "challenge": CHALLENGE, "audience": AUDIENCE, "scope": SCOPE, "now": NOW}
        return judge(presentation, memory=HeadMemory(), **{**expected, **changes})

    def refused(self, code, function, *arguments, **changes):
        with self.assertRaises(Refused) as caught:
            function(*arguments, **changes)
        self.assertEqual(caught.exception.code, code, str(caught.exception))

    def test_accepts_the_neighbour(self):
        certificate, proof = self.judge()
        self.assertEqual((certificate.index, certificate.scope, proof.head.number), (260, "geo:u33d", 60))

    def test_takes_the_system_time_unless_told_that_there_is_no_clock(self):
        with mock.patch("time.time", lambda: NOW):
            self.judge(now=None)
        with mock.patch("time.time", lambda: NOW + 30 * 86_400):
            self.refused("expired", self.judge, now=None)
            self.judge(now=UNKNOWN)
        with mock.patch("time.time", lambda: self.trust.ends + 1):
            self.refused("expired", read_trust, BUNDLE, PINS)

    def test_accepts_nothing_after_the_end_of_the_bundle(self):
        ended = replace(self.trust, ends=NOW - 1)
        self.refused("expired", self.judge, trust=ended)
        self.refused("expired", verify_message, b"", ended, "telemetry", SCOPE, None, HeadMemory(), now=NOW)

    def test_accepts_nothing_for_an_invalid_time_or_scope(self):
        message = {"data": b"", "trust": self.trust, "audience": "telemetry", "scope": SCOPE, "received": NOW, "now": NOW}
        for value in (float("nan"), 1000 * NOW, -1, "", [], True):
            for name in ("now", "grace"):
                self.refused("bad-time", self.judge, **{name: value})
            for name in ("now", "received", "grace", "maximum_age"):
                self.refused("bad-time", verify_message, memory=HeadMemory(), **{**message, name: value})
        for scope in (None, "", "geo:", "g", []):
            self.refused("out-of-scope", self.judge, scope=scope)

    def test_signs_the_request_of_the_example(self):
        key = SigningKey(data("enrolment", "deviceSecret"))
        request = sign1(REQUEST, data("enrolment", "payload"), self.trust.domain, key)
        self.assertEqual(request, data("enrolment", "request"))

    def test_refuses_a_forged_certificate(self):
        thief = SigningKey.generate()
        _, proof, _ = cbor2.loads(ANSWER)
        claims = cbor2.loads(data("certificate-ed25519", "payload"))
        claims[8] = {1: ed25519_key(bytes(thief.verify_key))}
        forged = sign1(CERTIFICATE, encode(claims), self.trust.domain, thief)
        shown = answer(forged, proof, thief, self.trust.domain, CHALLENGE, AUDIENCE)
        self.refused("bad-signature", self.judge, shown)

    def test_refuses_a_copied_answer(self):
        self.refused("wrong-challenge", self.judge, challenge=bytes(32))
        self.refused("wrong-audience", self.judge, audience="gate 8")
        self.refused("out-of-scope", self.judge, scope="geo:u34")

    def test_refuses_another_root(self):
        self.refused("wrong-mesh", read_trust, BUNDLE, Pins(bytes(32), PINS.mesh_id, PINS.chain_id, PINS.anchor), NOW)
        self.refused("wrong-mesh", read_trust, BUNDLE, Pins(PINS.root_fingerprint, bytes(32), 1, PINS.anchor), NOW)
        self.refused("expired", read_trust, BUNDLE, PINS, NOW + 20 * 31_536_000)

    def test_refuses_what_has_expired(self):
        proof = read_proof(cbor2.loads(ANSWER)[1])
        self.refused("head-stale", self.judge, now=proof.head[4])
        self.refused("head-future", check_proof, proof, 260, self.trust, proof.head[3] - 61, HeadMemory())
        self.refused("head-rollback", check_proof, proof, 260, self.trust, NOW, HeadMemory([61, NOW, "00" * 32]))
        self.refused("expired", self.judge, now=read_certificate(cbor2.loads(ANSWER)[0]).expires)

    def test_refuses_a_revoked_neighbour(self):
        proof = read_proof(data("drl-proof", "ed25519", "proof"))
        self.assertEqual((is_revoked(proof, 260), is_revoked(proof, 261)), (False, True))
        self.refused("not-listed", is_revoked, proof, 3)
        self.refused("not-listed", is_revoked, proof, 512)

    def test_refuses_truncated_and_changed_bytes(self):
        for length in range(len(ANSWER)):
            self.refused("malformed", self.judge, ANSWER[:length])
        self.refused("malformed", self.judge, ANSWER + b"\0")
        for place in range(len(ANSWER)):
            changed = bytearray(ANSWER)
            changed[place] ^= 1 << place % 8
            with self.assertRaises(Refused):
                self.judge(bytes(changed))
        for length in range(0, len(BUNDLE), 7):
            self.refused("malformed", read_trust, BUNDLE[:length], PINS, NOW)

    def test_refuses_hostile_cbor(self):
        for text in ("9bffffffffffffffff", "5bffffffffffffffff00", "bbffffffffffffffff", "81" * 2500, "d81d00",
                     "d81c81d81d00", "c074323031332d30332d32315432303a30343a30305a", "f7", "fb7ff8000000000000", "a2f700f700"):
            self.refused("malformed", self.judge, bytes.fromhex(text))

    def test_refuses_a_key_of_any_form(self):
        thief, proof = SigningKey.generate(), cbor2.loads(ANSWER)[1]
        claims = cbor2.loads(data("certificate-ed25519", "payload"))
        for value in ([], {}, set(), None, True, 1.0, b"", ""):
            forged = sign1(CERTIFICATE, encode({**claims, 8: {1: {1: value}}}), self.trust.domain, thief)
            self.refused("malformed", self.judge, answer(forged, proof, thief, self.trust.domain, CHALLENGE, AUDIENCE))

    def test_refuses_an_empty_mesh_extension(self):
        certificate = SimpleNamespace(extensions={MESH_EXTENSION: b""})
        self.refused("malformed", read_mesh_extension, certificate)

    def test_refuses_every_changed_byte_of_the_certified_keys(self):
        content = cbor2.loads(BUNDLE)
        certificate = content[2][-1]
        for place in range(len(certificate)):
            changed = bytearray(certificate)
            changed[place] ^= 0x0F
            with self.subTest(place), self.assertRaises(Refused):
                read_trust(encode({**content, 2: [bytes(changed)]}), PINS, NOW)


if __name__ == "__main__":
    unittest.main()
