/**
 * A TLS handshake as proof for a renewal with a new key (RFC 7030, section 4.2.2; docs/protocol/est.md, section 2).
 * The client's signature shows each member that the holder of a certificate has connected to the member that asks. It
 * does not cover the request: the client trusts that member with the new key.
 */
import { sha256, sha384 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import {
  HANDSHAKE,
  type HandshakeMessage,
  TLS13_SUITES,
  type Tls13Suite,
  TlsReader,
  readHandshakeMessages,
  suitesOf,
} from "../../base/encoding/tls-handshake.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { type RequestSignature, isRequestSigned, readEcdsaSignature } from "../../ca/core/x509/csr-signature.js";
import { type X509Trust, verifyMemberCertificate } from "../../ca/core/x509/x509-leaf.js";

/**
 * The cipher suites of `TLS_PROFILE`, which identify a handshake by Swarmkeep's agent. Agents present their certificate
 * to members routinely, so such a handshake must not authorise a new key.
 */
const OWN_SUITES = [0x1301, 0x1303].join();
/** TLS_EMPTY_RENEGOTIATION_INFO_SCSV (RFC 5746), which appears in the cipher suite list but is only a signal. */
const RENEGOTIATION_SIGNAL = 0x00ff;
const ED25519_SCHEME = 0x0807;
/**
 * Hash algorithms by their byte in a TLS SignatureScheme: the first byte for ECDSA and PKCS#1, the second for PSS (RFC
 * 8446, section 4.2.3).
 */
const HASHES = new Map([
  [4, { hash: "sha256", length: 32 }],
  [5, { hash: "sha384", length: 48 }],
  [6, { hash: "sha512", length: 64 }],
] as const);
const SCHEME = { pkcs1: 1, ecdsa: 3, pss: 8 } as const;
const CLIENT_CONTEXT = utf8ToBytes(`${" ".repeat(64)}TLS 1.3, client CertificateVerify\0`);

export interface HandshakeRules {
  /** SubjectPublicKeyInfo of the registered TLS key of the member that asks. */
  readonly serverKey: Uint8Array;
  /**
   * The certificate that the client must have shown, itself or as its twin. Its key may also have a factory
   * certificate, and an enrolment with that one must not count as a renewal.
   */
  readonly clientCertificate?: Uint8Array;
  readonly trust: X509Trust;
  /** Seconds since 1970. */
  readonly now: number;
  readonly signatures: DeviceSignatures;
}

/** A handshake that may be used for one certificate. */
export interface ProvenHandshake {
  /** SHA-256 of the signed messages. */
  readonly identity: Uint8Array;
  /** When the proof expires, in seconds since 1970: the expiry of the server certificate in the handshake. */
  readonly until: number;
}

/**
 * Verifies that the holder of a key has signed a handshake with a member.
 * @param encoded its messages, up to and with the client's CertificateVerify
 * @throws Refusal `malformed`, `wrong-kind`; SwarmkeepError `wrong-key`
 */
export function verifyHandshake(encoded: Uint8Array, key: CertifiedKey, rules: HandshakeRules): ProvenHandshake {
  const messages = readHandshakeMessages(encoded);
  const last = messages.pop();
  const [hello, answer] = messages;
  const certificate = messages.find(({ type }) => type === HANDSHAKE.certificate);
  const hasHellos = hello?.type === HANDSHAKE.clientHello && answer?.type === HANDSHAKE.serverHello;
  if (!hasHellos || certificate === undefined || last?.type !== HANDSHAKE.certificateVerify) {
    throw malformed("handshake", "lacks a hello, the server's certificate or the client's signature");
  }
  const offered = suitesOf(hello).filter((suite) => suite !== RENEGOTIATION_SIGNAL);
  if (offered.join() === OWN_SUITES) throw unfit("offers only the cipher suites of Swarmkeep's own protocol");

  const suite = TLS13_SUITES.get(suitesOf(answer)[0] ?? 0);
  const until = endOfServer(firstCertificate(certificate, suite !== undefined), rules);
  const signed = suite === undefined ? joined(messages) : signedInTls13(messages, suite);
  const signature = signatureIn(last, key);
  if (signature === undefined || !isRequestSigned(key, signed, signature, rules.signatures)) {
    throw unfit("is not signed by the current certificate's key with SHA-256 or a longer hash");
  }
  // Take the last Certificate message: the client's comes after all messages that the server controls.
  const ofClient = messages.findLast(({ type }) => type === HANDSHAKE.certificate) ?? certificate;
  const shown = firstCertificate(ofClient, suite !== undefined);
  if (rules.clientCertificate !== undefined && !equalBytes(judgedCertificate(shown), rules.clientCertificate)) {
    throw unfit("was made with another certificate");
  }
  return { identity: sha256(signed), until };
}

/**
 * Verifies the server certificate in a handshake (for a twin, its original), and returns its expiry. Otherwise a member
 * could collect handshakes while posing as another server with the same key, or use a self-made certificate whose
 * handshakes stay valid, and stored, for ever.
 */
function endOfServer(shown: Uint8Array, { serverKey, trust, now, signatures }: HandshakeRules): number {
  try {
    const { key, expires } = verifyMemberCertificate(judgedCertificate(shown), trust, now, signatures);
    if (equalBytes(subjectPublicKeyInfo(key), serverKey)) return expires;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
  }
  throw unfit("was not made with a current certificate that the committee has issued to this validator");
}

const joined = (messages: readonly HandshakeMessage[]): Uint8Array =>
  concatBytes(...messages.map((one) => one.encoded));

function firstCertificate({ body }: HandshakeMessage, isTls13: boolean): Uint8Array {
  const message = new TlsReader(body);
  // Skip certificate_request_context.
  if (isTls13) message.vector(1);
  return new TlsReader(message.vector(3)).vector(3);
}

/** Returns the bytes that a TLS 1.3 client signs in CertificateVerify (RFC 8446, sections 4.4.1 and 4.4.3). */
function signedInTls13(messages: readonly HandshakeMessage[], suite: Tls13Suite): Uint8Array {
  const hash = suite.hash === "sha256" ? sha256 : sha384;
  const [first, rest] = [joined(messages.slice(0, 1)), joined(messages.slice(1))];
  const isRetried = messages[2]?.type === HANDSHAKE.clientHello;
  // Hash the first ClientHello here: accepting its hash from the sender would hide the offered cipher suites.
  const opening = isRetried ? Uint8Array.of(HANDSHAKE.messageHash, 0, 0, hash.outputLen, ...hash(first)) : first;
  return concatBytes(CLIENT_CONTEXT, hash(concatBytes(opening, rest)));
}

/** Returns undefined for a scheme that is unknown, or not for this key. */
function signatureIn({ body }: HandshakeMessage, key: CertifiedKey): RequestSignature | undefined {
  const message = new TlsReader(body);
  const [number, signature] = [message.number(2), message.vector(2)];
  if (key.type === KEY_TYPE.ed25519) return number === ED25519_SCHEME ? { signature } : undefined;
  const [high, low] = [number >> 8, number & 0xff];
  const isPss = key.type === "rsa" && high === SCHEME.pss;
  const named = HASHES.get((isPss ? low : high) as 4);
  if (named === undefined) return undefined;
  const { hash, length } = named;
  if (isPss) return { signature, scheme: { hash, saltLength: length } };
  if (key.type === "rsa") return low === SCHEME.pkcs1 ? { signature, scheme: { hash } } : undefined;
  if (low !== SCHEME.ecdsa) return undefined;
  return { signature: readEcdsaSignature(key, signature, "handshake.signature"), scheme: { hash } };
}

function unfit(problem: string): SwarmkeepError {
  return refused(
    "wrong-key",
    `the request is for a key other than the current certificate's, and its TLS handshake ${problem}`,
    "Connect again with the client's default settings, or add the attribute `renewal` (docs/protocol/est.md, section 2).",
  );
}
