/**
 * A TLS handshake as proof for a renewal with a new key (RFC 7030, section 4.2.2; docs/protocol.md, section 14.2). The
 * client's signature shows each member that the holder of a certificate has connected to the member that asks. It does
 * not cover the request: the client trusts that member with the new key.
 */
import { sha256, sha384 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { subjectPublicKeyInfo } from "../../../base/encoding/public-key-info.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import {
  HANDSHAKE,
  type HandshakeMessage,
  TLS13_SUITES,
  type Tls13Suite,
  TlsReader,
  readHandshakeMessages,
  suitesOf,
} from "../../../base/encoding/tls-handshake.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { judgedCertificate } from "../issuer/twin.js";
import { type RequestSignature, isRequestSigned, readEcdsaSignature } from "../x509/csr-signature.js";
import { type X509Trust, verifyMemberCertificate } from "../x509/x509-leaf.js";

/** The cipher suites of `TLS_PROFILE`. Devices show their certificate with them to t members for each renewal. */
const OWN_SUITES = [0x1301, 0x1303].join();
/** Not a cipher suite (RFC 5746). */
const RENEGOTIATION_SIGNAL = 0x00ff;
const ED25519_SCHEME = 0x0807;
/** The first byte of the schemes of ECDSA and PKCS#1, and the second of those of PSS (RFC 8446, section 4.2.3). */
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
  readonly trust: X509Trust;
  /** Seconds since 1970. */
  readonly now: number;
  readonly signatures: DeviceSignatures;
}

/** A handshake that may be used for one certificate. */
export interface ProvenHandshake {
  /** SHA-256 of the signed messages. */
  readonly identity: Uint8Array;
  /** Seconds since 1970 from which it proves nothing: the end of the server's certificate in it. */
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
  return { identity: sha256(signed), until };
}

/**
 * Returns the end of the member's certificate, or of the original of its twin. Prevents: a member that meets devices as
 * another server with the same key, or writes itself a certificate whose handshakes count, and are stored, for ever.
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
  // The context of a request.
  if (isTls13) message.vector(1);
  return new TlsReader(message.vector(3)).vector(3);
}

/** RFC 8446, sections 4.4.1 and 4.4.3. */
function signedInTls13(messages: readonly HandshakeMessage[], suite: Tls13Suite): Uint8Array {
  const hash = suite.hash === "sha256" ? sha256 : sha384;
  const [first, rest] = [joined(messages.slice(0, 1)), joined(messages.slice(1))];
  const isRetried = messages[2]?.type === HANDSHAKE.clientHello;
  // Always hashed here: a hash from the sender would hide the cipher suites.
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
    `the request is for another key than the current certificate's, and its TLS handshake ${problem}`,
    "Connect again with the client's default settings, or add the attribute `renewal` (docs/protocol.md, section 14.2).",
  );
}
