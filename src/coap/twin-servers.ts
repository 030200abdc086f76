/**
 * Twins for a gateway's devices (docs/protocol/issuer.md, section 5). The gateway asks on the port of the Ed25519
 * issuer, and accepts only the twin of an original that it has verified: it never trusts the P-256 issuer alone.
 */
import { equalBytes } from "../base/crypto/bytes.js";
import { decodeCbor } from "../base/encoding/cbor.js";
import { Refusal } from "../base/encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import {
  type IssuerChain,
  MAXIMUM_CHAIN_LENGTH,
  continues,
  hasEarlierCrl,
  leafIssuer,
  verifyIssuerChain,
} from "../issuer/core/chain.js";
import type { ChainTrust } from "../ca/core/roots/document-kinds.js";
import { CHAIN_PATH, underRootInForce } from "../ca/core/roots/document-paths.js";
import { type IssuerName, isIssuerName } from "../ca/core/issuer-name.js";
import { SHORT_TWIN_PATH, TWIN_PATH, decodeTwinAnswer, encodeTwinRequest } from "../issuer/core/twin-api.js";
import { verifyTwin } from "../issuer/core/twin.js";
import type { EstServers } from "./est-servers.js";
import { authoritiesAt } from "../ca/core/roots/overlap.js";

const CHAIN_MILLISECONDS = 60_000;
/** Name of the file with the last accepted issuer chain, in a gateway's folder. */
export const GATEWAY_CHAIN = "issuer-chain.cbor";

type Servers = Pick<EstServers, "askAny" | "isConfirmed">;

/** All methods throw the same errors as `EstUpstream`. */
export type TwinUpstream = Pick<TwinServers, "authorities" | "twinOf" | "choiceOf">;

export class TwinServers {
  readonly #servers: Servers;
  readonly #trust: ChainTrust;
  readonly #path: string;
  #cached: { readonly until: number; readonly chain: Promise<IssuerChain> } | undefined;
  /** The last accepted chain, also if it could not be stored. */
  #last: Uint8Array | undefined;
  #isUnstored = false;
  readonly #adopting = new WorkQueue();

  /** @param path file of the last accepted chain */
  constructor(servers: Servers, trust: ChainTrust, path: string) {
    this.#path = path;
    this.#servers = servers;
    this.#trust = trust;
  }

  /** Returns the authorities, DER: the issuer of new twins first, the P-256 roots last. */
  async authorities(): Promise<Uint8Array[]> {
    const chain = await this.#chain();
    const issuer = leafIssuer(chain, chain.issuers.at(-1)?.generation ?? 0, seconds(systemClock));
    const issuers = chain.issuers.toSorted((a, b) => Number(b === issuer) - Number(a === issuer));
    const certificates = issuers.map(({ certificate }) => certificate);
    return authoritiesAt(certificates, chain, seconds(systemClock));
  }

  /** @param certificate the verified original */
  twinOf(certificate: Uint8Array): Promise<Uint8Array> {
    const posted = { type: "application/cbor", body: encodeTwinRequest({ certificate }) };
    return this.#servers.askAny({ path: SHORT_TWIN_PATH, posted }, async (body) => {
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

  /**
   * Accepts a chain that continues the last one, or that f + 1 validators serve. Sequence numbers decide nothing, since
   * a thief of the root key can choose them.
   */
  async #adopt(chain: IssuerChain): Promise<void> {
    const known = await this.#known();
    if (known !== undefined && equalBytes(known.encoded, chain.encoded)) {
      // The first failure was reported, and a full disk must not stop every request.
      if (this.#isUnstored) await this.#store(chain.encoded).catch(() => undefined);
      return;
    }
    if (known !== undefined && hasEarlierCrl(chain, known))
      throw new Error("its issuer chain is older than one seen before");
    const agrees = (body: Uint8Array): boolean => equalBytes(chain.encoded, this.#verify(body).encoded);
    const isNext = known !== undefined && continues(chain, known);
    if (!isNext && !(await this.#servers.isConfirmed(underRootInForce(CHAIN_PATH.chain), agrees)))
      throw new Error("too few of the gateway's validators confirm its issuer chain");
    await this.#store(chain.encoded);
  }

  async #store(chain: Uint8Array): Promise<void> {
    [this.#last, this.#isUnstored] = [chain, true];
    await writeAtomically(this.#path, chain);
    this.#isUnstored = false;
  }

  /** Returns the last accepted chain, unless it is damaged or a replaced root key has signed it. */
  async #known(): Promise<IssuerChain | undefined> {
    const encoded = this.#last ?? (await readIfPresent(this.#path, MAXIMUM_CHAIN_LENGTH));
    try {
      return encoded && this.#verify(encoded);
    } catch (error) {
      if (error instanceof Refusal) return undefined;
      throw error;
    }
  }

  #verify(encoded: Uint8Array): IssuerChain {
    return verifyIssuerChain(encoded, this.#trust, nativeSignatures);
  }

  #chain(): Promise<IssuerChain> {
    if (this.#cached !== undefined && performance.now() < this.#cached.until) return this.#cached.chain;
    const chain = this.#servers.askAny({ path: underRootInForce(CHAIN_PATH.chain) }, async (body) => {
      const found = this.#verify(body);
      // Adopt the chain even if it is empty, as it is after the only issuer was revoked.
      await this.#adopting.run(() => this.#adopt(found));
      if (found.issuers.length === 0) throw new Error("its issuer chain has no certified issuer");
      return found;
    });
    this.#cached = { until: performance.now() + CHAIN_MILLISECONDS, chain };
    chain.catch(() => (this.#cached = undefined));
    return chain;
  }
}
