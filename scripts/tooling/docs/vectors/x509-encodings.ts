/**
 * Vectors of the exact bytes of a device's X.509 certificate. They are built from the table in
 * docs/protocol/certificates.md, section 2.2, and not by the library's encoder.
 */
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../../../src/base/crypto/bytes.js";
import { DER, der, derBitString, derInteger, derOid, derSequence, derTime } from "../../../../src/base/encoding/der.js";
import { X509_OID } from "../../../../src/base/statements/x509.js";
import { type Fields, type Section, expecting } from "./format.js";
import { DAY, FIRST, MESH, NOW, ed25519Signer, p256Signer, seed } from "./keys.js";

const LABEL = bytesToHex(MESH.meshId.slice(0, 4));
const [ISSUER, ZONE] = [`Swarmkeep mesh ${LABEL}`, `${LABEL}.swarm.internal`];
const ED25519 = derSequence(derOid("1.3.101.112"));
const P256 = derSequence(derOid("1.2.840.10045.2.1"), derOid("1.2.840.10045.3.1.7"));
/** The last numbers of the purposes, for each built-in profile. */
const PURPOSES = { peer: [1, 2], server: [1], client: [2] };

const USUAL = {
  serial: seed("encoded serial").slice(0, 16).fill(0x41, 0, 1),
  notBefore: NOW,
  expires: NOW + DAY,
  key: p256Signer("X.509 device").publicKey,
  generation: 1,
  index: 260,
  class: 0,
  scope: "grp:city/lamps",
  names: [] as readonly string[],
  commonName: null as string | null,
  profile: "peer" as keyof typeof PURPOSES,
  crlAddress: null as string | null,
};

const text = (value: string, tag: number = DER.utf8String): Uint8Array => der(tag, utf8ToBytes(value));
const number = (value: number): Uint8Array => derInteger(toBytes(value, 8));
const part = (arc: number, value: string): Uint8Array => der(DER.set, derSequence(derOid(`2.5.4.${arc}`), text(value)));
const extension = (oid: string, value: Uint8Array, ...critical: readonly Uint8Array[]): Uint8Array =>
  derSequence(derOid(oid), ...critical, der(DER.octetString, value));
const TRUE = hexToBytes("0101ff");

function keyInfo(key: Uint8Array): Uint8Array {
  if (key.length === 32) return derSequence(ED25519, derBitString(key));
  return derSequence(P256, derBitString(p256.Point.fromBytes(key).toBytes(false)));
}
const keyId = (key: Uint8Array): Uint8Array => sha256(keyInfo(key)).slice(0, 20);

function encoded(fields: typeof USUAL): Uint8Array {
  const { key, index, scope, crlAddress } = fields;
  const [kind = "", path = ""] = scope.split(":");
  const levels = kind === "geo" ? [...path] : path.split("/");
  const hosts = [`${index}.${ZONE}`, [...levels.toReversed(), kind, ZONE].join("."), ...fields.names];
  const uri = text(`spiffe://${ZONE}/${kind}/${path}/${index}`, 0x86);
  const point = crlAddress === null ? [] : [derSequence(derSequence(der(0xa0, der(0xa0, text(crlAddress, 0x86)))))];
  const extensions = derSequence(
    extension("2.5.29.19", derSequence(), TRUE),
    extension("2.5.29.15", hexToBytes("03020780"), TRUE),
    extension("2.5.29.37", derSequence(...PURPOSES[fields.profile].map((arc) => derOid(`1.3.6.1.5.5.7.3.${arc}`)))),
    extension("2.5.29.14", der(DER.octetString, keyId(key))),
    extension("2.5.29.35", derSequence(der(0x80, keyId(FIRST.ed25519.publicKey)))),
    extension("2.5.29.17", derSequence(...hosts.map((host) => text(host, 0x82)), uri)),
    ...point.map((value) => extension("2.5.29.31", value)),
    extension(X509_OID.device, derSequence(...[fields.generation, index, fields.class].map(number), text(scope))),
  );
  const tbs = derSequence(
    hexToBytes("a003020102"),
    derInteger(fields.serial),
    ED25519,
    derSequence(part(3, ISSUER)),
    derSequence(derTime(fields.notBefore - 60), derTime(fields.expires - 1)),
    derSequence(part(10, ISSUER), part(11, scope), part(3, fields.commonName ?? `${index}.${ZONE}`)),
    keyInfo(key),
    der(DER.context(3), extensions),
  );
  return derSequence(tbs, ED25519, derBitString(FIRST.ed25519.sign(tbs)));
}

const built = (name: string, changes: Partial<typeof USUAL>): Fields =>
  expecting("accepted", name, { ...changes, certificate: encoded({ ...USUAL, ...changes }) });
const YEAR_2050 = Date.UTC(2050, 0, 1) / 1000;
const [DOOR, MOTOR] = [`door.260.${ZONE}`, `motor.260.${ZONE}`];

export const x509Encodings: Section = {
  defaults: { meshId: MESH.meshId, groupKey: FIRST.ed25519.publicKey, ...USUAL, certificate: encoded(USUAL) },
  cases: [
    expecting("accepted", "a P-256 key"),
    built("an Ed25519 key", { key: ed25519Signer("X.509 device").publicKey }),
    built("a serial whose first bit is set", { serial: USUAL.serial.with(0, 0x80) }),
    built("a serial that begins with zeros", { serial: concatBytes(Uint8Array.of(0, 0, 1), USUAL.serial.slice(3)) }),
    built("a geographic scope, and numbers whose first bit is set", { scope: "geo:u33", index: 2 ** 31, class: 255 }),
    built("an end in 2050", { notBefore: YEAR_2050 + 59, expires: YEAR_2050 + DAY }),
    built("further names, and a CRL address", { names: [DOOR, MOTOR], crlAddress: "http://pki.example/mesh.crl" }),
    built("a client with a common name", { profile: "client", commonName: "lamp-7" }),
    built("a server", { profile: "server" }),
    expecting("name-not-allowed", "another device's name", { names: [`door.261.${ZONE}`] }),
    expecting("name-not-allowed", "names that are not ascending", { names: [MOTOR, DOOR] }),
    expecting("malformed", "a key that is not on the curve", { key: concatBytes(Uint8Array.of(2), toBytes(1, 32)) }),
  ],
};
