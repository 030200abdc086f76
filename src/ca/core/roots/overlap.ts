/**
 * The overlap after a root key was replaced (docs/protocol/root.md, section 4). The same rules apply to the first root
 * and to the P-256 root: both keys certify the same issuers, and TLS software gets both roots.
 */
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { hasSameKey } from "./root-steps.js";

export interface Overlap {
  /** The replaced root. */
  readonly root: X509Certificate;
  /** The end of the overlap, in seconds since 1970. */
  readonly until: number;
  /** The replaced root's certificates for the issuers in service. */
  readonly certificates: readonly X509Certificate[];
}

/** Returns an overlap unless it has ended. */
export function ifRunning<T extends Pick<Overlap, "until">>(overlap: T | undefined, now: number): T | undefined {
  return overlap !== undefined && now < overlap.until ? overlap : undefined;
}

/** Returns the root in force, and during an overlap the replaced root after it, DER. */
export function rootsAt(
  { root, overlap }: { readonly root: X509Certificate; readonly overlap?: Omit<Overlap, "certificates"> | undefined },
  now: number,
): Uint8Array[] {
  return [root, ifRunning(overlap, now)?.root].flatMap((one) => (one === undefined ? [] : [one.encoded]));
}

/**
 * Returns the certificates for EST's `cacerts`, DER. OpenSSL builds a path with the first certificate of an issuer that
 * it finds, so that one is the `issuerToSend` for the issuer's last leaves.
 */
export function authoritiesAt(
  issuers: readonly X509Certificate[],
  chain: { readonly root: X509Certificate; readonly overlap?: Overlap | undefined },
  now: number,
): Uint8Array[] {
  const overlap = ifRunning(chain.overlap, now);
  const preferred = issuers.map(({ encoded, notAfter }) => issuerToSend(encoded, overlap, notAfter));
  const all = [...issuers, ...(overlap?.certificates ?? [])].map(({ encoded }) => encoded);
  return [...new Set([...preferred, ...all]), ...rootsAt(chain, now)];
}

/**
 * Returns the issuer's certificate to send with a leaf. It is the replaced root's within the overlap, so that software
 * which has only that root accepts the chain.
 * @param usedUntil the leaf's end; the current time for a server that updates its chain by itself
 */
export function issuerToSend(
  newest: Uint8Array,
  overlap: Omit<Overlap, "root"> | undefined,
  usedUntil: number,
): Uint8Array {
  if (overlap === undefined || usedUntil > overlap.until) return newest;
  const issuer = decodeX509Certificate(newest, "issuer");
  return overlap.certificates.find((one) => hasSameKey(one, issuer))?.encoded ?? newest;
}
