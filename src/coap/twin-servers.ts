/**
 * Twins for a gateway's devices (docs/protocol/issuer.md, section 5). The gateway asks on the port of the Ed25519
 * issuer, and accepts only the twin of an original that it has verified: it never trusts the P-256 issuer alone.
 */
import { equalBytes } from "../base/crypto/bytes.js";
import { decodeCbor } from "../base/encoding/cbor.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import {
  CHAIN_PATH,
  type ChainTrust,
  type IssuerChain,
  haveSameRootKey,
  leafIssuer,
  underRootInForce,
  verifyIssuerChain,
} from "../ca/core/issuer/chain.js";
import { type IssuerName, isIssuerName } from "../ca/core/issuer/issuer-name.js";
import { TWIN_PATH, decodeTwinAnswer, encodeTwinRequest } from "../ca/core/issuer/twin-api.js";
import { verifyTwin } from "../ca/core/issuer/twin.js";
import type { EstServers } from "./est-servers.js";
import { decodeX509Certificate } from "../base/encoding/x509/x509.js";

const CHAIN_MILLISECONDS = 60_000;
/** Name of the file with the confirmed key of the P-256 root, in a gateway's folder. */
export const GATEWAY_P256_ROOT = "p256-root-key";

type Servers = Pick<EstServers, "askAny" | "isConfirmed">;

/** All methods throw the same errors as `EstUpstream`. */
export type TwinUpstream = Pick<TwinServers, "authorities" | "twinOf" | "choiceOf">;

export class TwinServers {
  readonly #servers: Servers;
  readonly #trust: ChainTrust;
  readonly #rootPath: string;
  #cached: { readonly until: number; readonly chain: Promise<IssuerChain> } | undefined;
  /** The highest issuer chain number seen. Older chains are rejected, since they may list a revoked issuer. */
  #sequence = 0;
  /**
   * The root key to which `#sequence` applies. The count starts again under a new root key, because a thief of the old
   * key may have signed a huge number, which would block all later chains.
   */
  #signer = "";

  /** @param rootPath file of the confirmed key of the P-256 root */
  constructor(servers: Servers, trust: ChainTrust, rootPath: string) {
    this.#rootPath = rootPath;
    this.#servers = servers;
    this.#trust = trust;
  }

  /** Returns the authorities, DER: the issuer of new twins first, the P-256 root last. */
  async authorities(): Promise<Uint8Array[]> {
    const chain = await this.#chain();
    const issuer = leafIssuer(chain, chain.issuers.at(-1)?.generation ?? 0, seconds(systemClock));
    const issuers = chain.issuers.toSorted((a, b) => Number(b === issuer) - Number(a === issuer));
    return [...issuers.map(({ certificate }) => certificate.encoded), chain.root.encoded];
  }

  /** @param certificate the verified original */
  twinOf(certificate: Uint8Array): Promise<Uint8Array> {
    const posted = { type: "application/cbor", body: encodeTwinRequest({ certificate }) };
    return this.#servers.askAny({ path: TWIN_PATH.twin, posted }, async (body) => {
      const { twin, issuer } = decodeTwinAnswer(body);
      if (!(await this.#chain()).issuers.some(({ number }) => number === issuer)) this.#cached = undefined;
      const { issuers } = await this.#chain();
      const { original } = verifyTwin(twin, issuers, seconds(systemClock), nativeSignatures);
      if (equalBytes(original, certificate)) return twin;
      throw new Error("it returned the twin of a different certificate");
    });
  }

  /** Returns the issuer that a device's fleet has chosen. A lying validator can only select the other valid issuer. */
  choiceOf(index: number): Promise<IssuerName> {
    return this.#servers.askAny({ path: `${TWIN_PATH.choice}/${index}` }, (body) => {
      const name = decodeCbor(body, "issuer");
      if (isIssuerName(name)) return name;
      throw new Error("it names an unknown issuer");
    });
  }

  /** The root key alone can sign a chain, so a P-256 root that is new to the gateway needs other validators too. */
  async #expectConfirmed(chain: IssuerChain): Promise<void> {
    const [known, key] = [await readIfPresent(this.#rootPath), chain.root.key.bytes];
    if (known !== undefined && equalBytes(known, key)) return;
    const agrees = (body: Uint8Array): boolean =>
      haveSameRootKey(chain, verifyIssuerChain(body, this.#trust, nativeSignatures));
    if (!(await this.#servers.isConfirmed(underRootInForce(CHAIN_PATH.chain), agrees)))
      throw new Error("too few of the gateway's validators confirm the P-256 root of its issuer chain");
    await writeAtomically(this.#rootPath, key);
  }

  #chain(): Promise<IssuerChain> {
    if (this.#cached !== undefined && performance.now() < this.#cached.until) return this.#cached.chain;
    const chain = this.#servers.askAny({ path: underRootInForce(CHAIN_PATH.chain) }, async (body) => {
      const found = verifyIssuerChain(body, this.#trust, nativeSignatures);
      await this.#expectConfirmed(found);
      const signer = decodeX509Certificate(this.#trust.rootCertificate, "root").key.bytes.join();
      if (signer !== this.#signer) [this.#signer, this.#sequence] = [signer, 0];
      if (found.sequence < this.#sequence) throw new Error("its issuer chain is older than one seen before");
      // Record the number even if the chain is empty, as it is after the only issuer was revoked.
      this.#sequence = found.sequence;
      if (found.issuers.length === 0) throw new Error("its issuer chain has no certified issuer");
      return found;
    });
    this.#cached = { until: performance.now() + CHAIN_MILLISECONDS, chain };
    chain.catch(() => (this.#cached = undefined));
    return chain;
  }
}
