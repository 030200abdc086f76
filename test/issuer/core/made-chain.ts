/** Issuer chains under roots with plain keys, for tests. */
import { p256 } from "@noble/curves/nist.js";

import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { createRootCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { type IssuerChain, type IssuerChainFields, createIssuerChain } from "../../../src/issuer/core/chain.js";
import { ISSUER_LIFETIME, certifyUnder, createIssuerCertificate } from "../../../src/issuer/core/issuer-certificate.js";
import { createRootCrl } from "../../../src/ca/core/roots/root-crl.js";
import { encodeWithOverlap } from "../../../src/issuer/core/chain-overlap.js";

/** A P-256 key that follows from `seed`, 1 to 254. */
export function plainKey(seed: number) {
  const secret = new Uint8Array(32).fill(seed);
  const key = { type: KEY_TYPE.p256, bytes: p256.getPublicKey(secret) };
  return { secret, key, sign: (message: Uint8Array) => p256.sign(message, secret) };
}

export async function madeRoot(seed: number, now: number) {
  const holder = plainKey(seed);
  const validity = { notBefore: now - 86_400, notAfter: now + 3_650 * 86_400 };
  const serial = new Uint8Array(16).fill(1);
  const encoded = await createRootCertificate({ ...holder, ...validity, commonName: `Root ${seed}`, serial });
  return { ...holder, certificate: decodeX509Certificate(encoded, "root") };
}

export interface MadeChainOptions extends Partial<Pick<IssuerChainFields, "sequence" | "wanted">> {
  readonly meshId: Uint8Array;
  readonly now: number;
  /** Public keys of the issuers 1, 2; by default that of `plainKey(101)`. */
  readonly keys?: readonly Uint8Array[];
  readonly generation?: number;
  /** Of the issuers' certificates; 0 by default. */
  readonly revision?: number;
  /** The seed of the P-256 root's key; 2 by default. */
  readonly rootSeed?: number;
  /** Signs with the key of the first root; by default that of `first`. */
  readonly sign?: (message: Uint8Array) => Uint8Array | Promise<Uint8Array>;
}

/** Returns a chain whose issuers are valid and sign leaves from an hour before `now`. */
export async function madeChain(options: MadeChainOptions) {
  const { meshId, now, keys = [plainKey(101).key.bytes], generation = 1, sequence = 1, wanted } = options;
  const [first, second] = [await madeRoot(1, now), await madeRoot(options.rootSeed ?? 2, now)];
  const { certificate: root, sign } = second;
  const notBefore = now - 3_600;
  const hosts = { dns: ["localhost"], ip: [Uint8Array.of(127, 0, 0, 1)] };
  const request = { root, meshId, hosts, crlUrl: undefined, notBefore, notAfter: notBefore + ISSUER_LIFETIME, sign };
  const issuers = await Promise.all(
    keys.map(async (publicKey, position) => {
      const number = position + 1;
      const certificate = await createIssuerCertificate({
        ...request,
        number,
        publicKey,
        revision: options.revision ?? 0,
      });
      return { number, generation, leavesFrom: notBefore, certificate };
    }),
  );
  const times = { thisUpdate: notBefore, nextUpdate: now + 365 * 86_400 };
  const rootCrl = await createRootCrl({ number: sequence, ...times, entries: [] }, root, sign);
  const fields = { meshId, sequence, root, rootCrl, lastNumber: wanted ?? keys.length, wanted, issuers };
  const chain = await createIssuerChain(fields, options.sign ?? first.sign);
  return { chain, first, second, trust: { meshId, rootCertificate: first.certificate.encoded } };
}

/** Adds a replaced root to a chain under the default P-256 root. @param first signs with the key of the first root */
export async function withOverlap(
  chain: IssuerChain,
  until: number,
  first: NonNullable<MadeChainOptions["sign"]> = plainKey(1).sign,
) {
  const { certificate: root, sign } = await madeRoot(3, chain.rootCrl.thisUpdate);
  const certificates = await Promise.all(chain.issuers.map(({ certificate }) => certifyUnder(certificate, root, sign)));
  const overlap = { root, until, certificates, rootCrl: await createRootCrl(chain.rootCrl, root, sign) };
  return {
    ...chain,
    overlap,
    encoded: await encodeWithOverlap(chain.encoded, overlap, { first, p256: plainKey(2).sign }),
  };
}
