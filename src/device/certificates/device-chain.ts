/** A device's issuer chain (docs/protocol/issuer.md, section 4): the newest that verifies under its pinned root. */
import { rm } from "node:fs/promises";

import { rootsIn } from "../../ca/core/bundle.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { timeSince } from "../mesh/mesh-clock.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { GatherError } from "../../committee/core/gather.js";
import {
  type IssuerChain,
  MAXIMUM_CHAIN_LENGTH,
  expectContinues,
  haveSameRootKey,
  usableIssuers,
} from "../../issuer/core/chain.js";
import { CHAIN_PATH, hasNoDocument, underRootInForce } from "../../ca/core/roots/document-paths.js";
import type { IssuanceContext } from "./issuance.js";
import { tooFewAnswers } from "../mesh/refusals.js";
import { damagedFile } from "../store.js";
import { type DocumentKind, chainTrustOf, orderOf } from "../../ca/core/roots/document-kinds.js";
import { chainKind } from "../../issuer/core/chain-kind.js";
import { nativeSha256 } from "../../base/runtime/sha256.js";
import { SINCE, contentTag } from "../../ca/core/x509/list-changes.js";
import { askMembers } from "../mesh/public-data.js";

export interface ChainAsking {
  readonly signal: AbortSignal | undefined;
  readonly onWarning: (warning: SwarmkeepError) => void;
}

/** How long the issuer chain is cached, in seconds. */
const FRESH_SECONDS = { direct: 20, withMirrors: 900 } as const;

export class DeviceChain {
  readonly #context: IssuanceContext;
  readonly #isConfirmed: (chain: IssuerChain) => boolean;
  #chain: IssuerChain | undefined;
  #isStored = true;
  /** Whether the last request has succeeded, and its chain is stored. */
  #isSettled = false;
  #askedAt = -Infinity;
  /** The root history's sequence number when members were last asked. */
  #askedUnder: number | undefined;

  /** @param isConfirmed whether f + 1 members are known to have a chain, so that they need not be asked */
  constructor(context: IssuanceContext, isConfirmed: (chain: IssuerChain) => boolean) {
    this.#isConfirmed = isConfirmed;
    this.#context = context;
  }

  /**
   * Asks f + 1 members, so that dishonest ones cannot hide the revocation of an issuer. Returns the newest of their
   * chains that f + 1 members serve; or the stored one, if it is newer or they do not answer.
   * @param isUrgent whether to ask even if members were asked recently
   * @throws SwarmkeepError `no-p256-issuer`, `too-few-validators`, `device-folder-damaged`
   */
  async newest({ signal, onWarning }: ChainAsking, isUrgent = false): Promise<IssuerChain> {
    const { store, mesh, clock } = this.#context;
    const now = seconds(clock);
    const freshSeconds = FRESH_SECONDS[mesh.sources.mirrors?.length ? "withMirrors" : "direct"];
    if (this.#chain !== undefined && !isUrgent && this.#askedUnder === mesh.trust.roots?.sequence) {
      const isFresh = Math.abs(now - this.#askedAt) < freshSeconds;
      if (isFresh || (this.#isSettled && this.#isConfirmed(this.#chain))) return this.#chain;
    }
    const path = store.folder.file("issuer-chain.cbor");
    const stored = (this.#chain ??= await storedChain(path, (await this.#kind()).verify));
    let newest = stored;
    const ask = async (): Promise<GatherError<unknown> | undefined> => {
      const kind = await this.#kind();
      // The stored chain of a replaced root key serves during the overlap, until the new key has signed one.
      if (newest && kind.isReplaced(newest) && timeSince(mesh.trust, clock) >= (mesh.trust.roots?.overlapUntil ?? 0))
        newest = undefined;
      const verify = (body: Uint8Array): IssuerChain => {
        const chain = kind.verify(body);
        if (kind.isReplaced(chain)) throw new Refusal("root-old", "the issuer chain is signed by a replaced root key");
        const isSameRoot = stored !== undefined && !kind.isReplaced(stored) && haveSameRootKey(chain, stored);
        if (isSameRoot && chain.sequence > stored.sequence) expectContinues(chain, stored);
        return chain;
      };
      const isNewer = (chain: IssuerChain): boolean =>
        newest === undefined ||
        (orderOf(kind, chain) - orderOf(kind, newest) || Number(!!chain.overlap) - Number(!!newest.overlap)) > 0;
      const offered: IssuerChain[] = [];
      let failure = await this.#ask(signal, (body) => offered.push(verify(body)));
      for (const chain of offered.toSorted((a, b) => orderOf(kind, b) - orderOf(kind, a))) {
        if (!isNewer(chain)) break;
        // The root key alone can sign a chain with any number and without a revocation, so an honest member has to serve it.
        const isConfirmed = offered.filter((other) => equalBytes(chain.encoded, other.encoded)).length > mesh.quorum.f;
        const doubt = isConfirmed ? undefined : await this.#ask(signal, (body) => expectSame(chain, verify(body)));
        if (doubt === undefined) newest = chain;
        else failure ??= doubt;
      }
      return failure;
    };
    let failure = await ask();
    const sequence = mesh.trust.roots?.sequence;
    await mesh.followRoots(signal);
    if (mesh.trust.roots?.sequence !== sequence) failure = await ask();
    // The device may know only members that are gone, or only the group keys of an earlier generation.
    const isOutdated =
      failure !== undefined || usableIssuers(newest as IssuerChain, mesh.trust.generation, now).length === 0;
    if (isOutdated && (await mesh.refresh([], signal))) failure = await ask();
    if (newest === undefined) throw noChain(failure as GatherError<unknown>);
    if (newest !== stored) this.#isStored = false;
    if (!this.#isStored) {
      // A full disk must not keep the revocation of an issuer from taking effect.
      const unstored = (error: unknown): false => (onWarning(fileError(path, error)), false);
      this.#isStored = await writeAtomically(path, newest.encoded).then(() => true, unstored);
    }
    if (failure !== undefined) onWarning(tooFewAnswers(failure));
    this.#isSettled = this.#isStored && failure === undefined;
    [this.#chain, this.#askedAt, this.#askedUnder] = [newest, now, mesh.trust.roots?.sequence];
    return newest;
  }

  /** Removes the stored chain, so that the members' chain is taken even if its number is lower. */
  async drop(): Promise<void> {
    await rm(this.#context.store.folder.file("issuer-chain.cbor"), { force: true });
    this.#chain = undefined;
  }

  async #kind(): Promise<DocumentKind<IssuerChain>> {
    const { store, mesh, checks } = this.#context;
    // The stored bundle's roots can be trusted: they were verified against the pinned root before the bundle was
    // stored.
    return chainKind(chainTrustOf(mesh.trust.meshId, rootsIn((await store.bundle()) as Uint8Array)), checks.device);
  }

  /** Returns the stored chain, if there is one. Makes no request. */
  async stored(): Promise<IssuerChain | undefined> {
    const { store, mesh, clock } = this.#context;
    const kind = await this.#kind();
    const chain = this.#chain ?? (await storedChain(store.folder.file("issuer-chain.cbor"), kind.verify));
    const isOver = timeSince(mesh.trust, clock) >= (mesh.trust.roots?.overlapUntil ?? 0);
    return chain && kind.isReplaced(chain) && isOver ? undefined : chain;
  }

  /**
   * Requests the issuer chain from f + 1 members.
   * @returns the error if fewer than f + 1 members gave a chain that `take` accepts
   */
  async #ask(
    signal: AbortSignal | undefined,
    take: (body: Uint8Array) => void,
  ): Promise<GatherError<unknown> | undefined> {
    const { mesh } = this.#context;
    const known = this.#chain?.encoded;
    const path = underRootInForce(CHAIN_PATH.chain) + (known ? `&${SINCE}=${contentTag(known, nativeSha256)}` : "");
    const read = (body: Uint8Array): void => take(known && body.length === 0 ? known : body);
    try {
      const fetching = { maximumAnswerBytes: MAXIMUM_CHAIN_LENGTH, spare: 0 };
      await askMembers(mesh, mesh.quorum.f + 1, async (get) => read(await get(path)), fetching, signal);
      return undefined;
    } catch (error) {
      if (error instanceof GatherError) return error;
      throw error;
    }
  }
}

function expectSame(chain: IssuerChain, other: IssuerChain): void {
  if (equalBytes(chain.encoded, other.encoded)) return;
  throw new Refusal(
    "root-forged",
    `it serves issuer chain ${other.sequence}, and does not confirm chain ${chain.sequence}`,
  );
}

async function storedChain(
  path: string,
  verify: (encoded: Uint8Array) => IssuerChain,
): Promise<IssuerChain | undefined> {
  const stored = await readIfPresent(path, MAXIMUM_CHAIN_LENGTH);
  try {
    return stored && verify(stored);
  } catch (error) {
    // Report the damaged file instead of replacing it: its sequence number protects against rollback.
    throw error instanceof Refusal ? damagedFile(path, error) : error;
  }
}

function noChain(failure: GatherError<unknown>): SwarmkeepError {
  const isAbsent = failure.failures.some(({ error }) => hasNoDocument(error));
  if (!isAbsent) return tooFewAnswers(failure);
  return new SwarmkeepError("the validators of this mesh have no P-256 issuer", {
    kind: "refused",
    code: "no-p256-issuer",
    advice: "Ask the founder to add it (docs/options/issuer.md), or use the issuer ed25519.",
    cause: failure,
  });
}
