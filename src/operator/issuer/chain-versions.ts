/** Finds the newest version of the issuer chain for the founder, and signs and publishes the next one. */
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type IssuerChain, createIssuerChain, haveSameRootKey } from "../../issuer/core/chain.js";
import { encodeWithOverlap } from "../../issuer/core/chain-overlap.js";
import { approvalCode, chainKind } from "../../issuer/core/chain-kind.js";
import { isListed } from "../../ca/core/roots/root-crl.js";
import { ifRunning } from "../../ca/core/roots/overlap.js";
import { isRenewal } from "../../ca/core/roots/root-steps.js";
import type { Published } from "./document-holders.js";
import { DocumentPublisher } from "./document-publisher.js";
import type { OperatedMesh } from "./operated-mesh.js";
import { missingEntries, newestRevision, stillListed } from "./revocations.js";
import { lifetimeOf, rootList } from "./root-lists.js";
import { type ChainDraft, withOverlapKept } from "./second-overlap.js";
import { type RootOwner, expectSecondRoot } from "./second-root.js";
import { forgetSignatures, keepingSignatures } from "../mesh/kept-signatures.js";

export interface ChainVersionsOptions {
  readonly keeper: RootOwner;
  readonly mesh: OperatedMesh;
  /** Seconds since 1970. */
  readonly now: () => number;
}

export interface ChainChange extends Published {
  readonly chain: IssuerChain;
  /** Whether a root has signed in this call. */
  readonly isChanged: boolean;
}

export class ChainVersions {
  readonly publisher: DocumentPublisher<IssuerChain>;
  readonly #options: ChainVersionsOptions;

  constructor(options: ChainVersionsOptions) {
    const { keeper, mesh } = options;
    this.#options = options;
    this.publisher = new DocumentPublisher(chainKind(mesh, nativeSignatures), keeper.folder.path, mesh);
  }

  /** Signs and stores the version after `previous`. @throws the errors of `withOverlapKept` */
  async sign(
    previous: IssuerChain | undefined,
    change: (sequence: number, time: number) => Promise<ChainDraft>,
  ): Promise<IssuerChain> {
    const { keeper, mesh, now } = this.#options;
    const first = keepingSignatures(keeper.root, keeper.folder.path);
    const signed = await this.publisher.sign(previous, now(), async (sequence, time) => {
      const draft = await this.#withOverlap(await change(sequence, time), sequence, time);
      const chain = await createIssuerChain({ ...draft, meshId: mesh.meshId, sequence }, (message) =>
        first.sign(`issuer-chain-${sequence}`, message),
      );
      if (draft.overlap === undefined) return chain;
      const [second, name] = [await expectSecondRoot(keeper, draft), `issuer-overlap-${sequence}`];
      const encoded = await encodeWithOverlap(chain.encoded, draft.overlap, {
        first: (message) => first.sign(name, message),
        p256: (message) => second.sign(name, message),
      });
      return { ...chain, encoded };
    });
    await forgetSignatures(keeper.folder.path);
    return signed;
  }

  /** Continues a running overlap. One that has ended is dropped, which validators accept only with a new CRL. */
  async #withOverlap(draft: ChainDraft, number: number, time: number): Promise<ChainDraft> {
    if (draft.overlap === undefined) return draft;
    const { keeper } = this.#options;
    if (ifRunning(draft.overlap, time) !== undefined) return withOverlapKept(keeper, draft, draft.overlap);
    const fields = { number, time, entries: draft.rootCrl.entries, lifetime: lifetimeOf(draft.rootCrl) };
    const rootCrl = await rootList(await expectSecondRoot(keeper, draft), draft.root, fields);
    return { ...draft, rootCrl, overlap: undefined };
  }

  async publish(chain: IssuerChain, isChanged: boolean): Promise<ChainChange> {
    return { chain, isChanged, ...(await this.publisher.publish(chain, approvalCode(chain))) };
  }

  /** Returns the version to continue from. @throws SwarmkeepError `no-issuer` */
  async newest(isEmergency = false): Promise<IssuerChain> {
    const { newest, all } = await this.publisher.versions(isEmergency);
    if (newest !== undefined) return this.reconciled(newest, all);
    throw new SwarmkeepError("the mesh has no P-256 issuer", {
      kind: "usage",
      code: "no-issuer",
      advice: "Add it with `swarmkeep mesh issuer add`.",
    });
  }

  /**
   * Signs a chain again if a replaced root key signed it, or if it lacks revocations that other versions have. The
   * chain's P-256 root must be this folder's, because a thief of the old key could have substituted another.
   */
  async reconciled(chain: IssuerChain, versions: readonly IssuerChain[]): Promise<IssuerChain> {
    const isReplaced = this.publisher.isReplaced(chain);
    const isComplete = missingEntries(chain, versions, this.#options.now()).length === 0;
    if (isComplete && !isReplaced) return chain;
    const second = await expectSecondRoot(this.#options.keeper, chain);
    // A restored folder skips the numbers that were used since its backup, unless a thief has exhausted them.
    const others = versions.filter(
      (other) => haveSameRootKey(other, chain) && Math.max(other.sequence, other.lastNumber) < 2 ** 31,
    );
    const previous = others.reduce((a, b) => (isReplaced && b.sequence > a.sequence ? b : a), chain);
    const lastNumber = Math.max(chain.lastNumber, ...others.map((other) => other.lastNumber));
    const root = versions.reduce((a, b) => (isRenewal(b.root, a.root) ? b : a), chain).root;
    const isListKept = isComplete && others.every(({ rootCrl }) => rootCrl.number <= chain.rootCrl.number);
    return this.sign(previous, async (number, time) => {
      const entries = [...stillListed(chain), ...missingEntries(chain, versions, time)];
      const fields = { number, time, entries, lifetime: lifetimeOf(chain.rootCrl) };
      const rootCrl = isListKept ? chain.rootCrl : await rootList(second, chain.root, fields);
      const issuers = chain.issuers
        .map((issuer) => newestRevision(chain, issuer, versions))
        .filter(({ certificate }) => !isListed(rootCrl, certificate));
      const wanted = isComplete && lastNumber === chain.lastNumber ? chain.wanted : undefined;
      return { ...chain, root, rootCrl, lastNumber, wanted, issuers };
    });
  }
}
