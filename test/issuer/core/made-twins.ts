/** Originals and twins under issuers with plain keys, for tests. */
import { derTime } from "../../../src/base/encoding/der.js";
import { subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { TWIN, decodeOriginal } from "../../../src/ca/core/x509/twin-original.js";
import { scopeDomain } from "../../../src/base/encoding/x509/x509-names.js";
import { serverCertificateToSign } from "../../../src/ca/core/x509/server-certificate.js";
import { crlTwinToSign } from "../../../src/issuer/core/crl-twin.js";
import { type TwinIssuer, type TwinOptions, signedByIssuer, twinToSign } from "../../../src/issuer/core/twin.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { type CrlFields, crlToSign } from "../../../src/ca/core/x509/x509-crl.js";
import { deviceCertificateToSign, memberCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { certificateFields, facts, memberFields, meshId, p256Holder, seed, signX509 } from "../../ca/core/fixtures.js";
import { madeChain, plainKey } from "./made-chain.js";

export const authority = meshAuthority({ ...facts, crlUrl: "http://pki.example/crl/mesh.crl" });
export const serverDomain = scopeDomain(authority.label, certificateFields().scope);

/** Returns the key of issuer 1 or 2. */
export const issuerKey = (number: number) => plainKey(100 + number);

/** Returns a chain with issuers 1 and 2, and one certificate of each kind with a P-256 key, valid at `now`. */
export async function madeTwins(now: number) {
  const made = await madeChain({ meshId, now, keys: [1, 2].map((number) => issuerKey(number).key.bytes) });
  const times = { notBefore: now - 600, expires: now + 3_000 };
  const device = certificateFields({ ...times, key: p256Holder().key });
  const server = { ...certificateFields({ ...times, index: 9, key: p256Holder("server").key }), account: seed("acme") };
  const member = memberFields({ ...times, hosts: { dns: ["localhost"], ip: [Uint8Array.of(127, 0, 0, 1)] } });
  const originals = {
    device: signX509(deviceCertificateToSign(device, [`door.70000.${serverDomain}`], authority)),
    member: signX509(memberCertificateToSign(member, authority)),
    server: signX509(serverCertificateToSign(server, [`shop.${serverDomain}`], authority)),
  };
  const [older, newer] = made.chain.issuers as readonly TwinIssuer[] as [TwinIssuer, TwinIssuer];
  const list = (changes: Partial<CrlFields> = {}): Uint8Array =>
    signX509(
      crlToSign(
        { number: 7, base: undefined, thisUpdate: now, nextUpdate: now + 900, entries: [], ...changes },
        authority,
      ),
    );
  return { ...made, originals, fields: { device, member, server }, older, newer, list };
}

/** Returns `tbs` with the signature of an issuer, as f + 1 members could create it. */
export function signedAs({ number }: TwinIssuer, tbs: Uint8Array): Uint8Array {
  return signedByIssuer(tbs, issuerKey(number).sign(tbs));
}

export function twinOf(original: Uint8Array, issuer: TwinIssuer, options: Partial<TwinOptions> = {}): Uint8Array {
  return signedAs(
    issuer,
    twinToSign(decodeOriginal(original), issuer, { uriName: false, addresses: false, ...options }),
  );
}

export function crlTwinOf(original: Uint8Array, issuer: TwinIssuer): Uint8Array {
  return signedAs(issuer, crlTwinToSign(original, issuer));
}

/** Returns leaves that only the issuer's key vouches for: with another key, a longer lifetime, and no twin's extension. */
export function forgedLeaves(twin: Uint8Array, issuer: TwinIssuer): Uint8Array[] {
  const { tbs, key, notAfter } = decodeX509Certificate(twin, "twin");
  return [
    replaced(tbs, subjectPublicKeyInfo(key), subjectPublicKeyInfo(p256Holder("thief").key)),
    replaced(tbs, derTime(notAfter), derTime(notAfter + 86_400)),
    replaced(tbs, TWIN, TWIN.with(TWIN.length - 1, 0)),
  ].map((changed) => signedAs(issuer, changed));
}

/** Returns a copy with the first occurrence of `from` replaced by `to`, of the same length. */
export function replaced(bytes: Uint8Array, from: Uint8Array | string, to: Uint8Array | string): Uint8Array {
  const copy = Buffer.from(bytes);
  const at = copy.indexOf(from);
  if (at < 0 || from.length !== to.length) throw new RangeError("nothing to replace");
  copy.set(Buffer.from(to), at);
  return new Uint8Array(copy);
}
