/** The newest signed head of the revocation list with its tree, which devices fetch, also after a restart. */
import { hexToBytes } from "@noble/hashes/utils.js";

import {
  drlHeadToSign,
  encodeDrlProof,
  encodeSignedDrlHead,
  decodeSignedDrlHead,
  drlPosition,
  type HeadTrust,
  type SignedDrlHead,
} from "../../core/drl.js";
import { DrlTree } from "../../core/drl-tree.js";
import { type SignatureChecks, verifyByGroup } from "../../../base/encoding/signatures.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Projection } from "../../../ledger/projection.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { COSE_ALG, type GroupAlgorithm } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** The tree of the revocation list, updated from block to block. */
export class ListTree {
  readonly #projection: Projection;
  #tree = new DrlTree(1, nativeSha256);

  constructor(projection: Projection) {
    this.#projection = projection;
  }

  /** Returns the list at the end of `block`. */
  at(block: number): DrlTree {
    const words = this.#projection.wordCountAt(block);
    // Lists only grow; an earlier block than before is requested only after a restart.
    if (words < this.#tree.words) this.#tree = new DrlTree(words, nativeSha256);
    this.#tree.resize(words);
    for (const position of this.#projection.bitmap.touchedWords()) {
      if (position >= words) continue;
      const word = wordBytes(this.#projection.bitmap.effective(position, block));
      if (!equalBytes(word, this.#tree.word(position))) this.#tree.setWord(position, word);
    }
    return this.#tree;
  }
}

function wordBytes(word: bigint): Uint8Array {
  return hexToBytes(word.toString(16).padStart(64, "0"));
}

/** A signed head, with the Merkle tree from which revocation proofs under it are built. */
class Proving {
  readonly signed: SignedDrlHead;
  readonly #tree: ListTree;
  #list: DrlTree | undefined;

  /** @param previous the previous head, whose tree is reused if the revocation list is unchanged */
  constructor(signed: SignedDrlHead, projection: Projection, previous: Proving | undefined) {
    this.signed = signed;
    const list = previous === undefined ? undefined : previous.#list;
    if (list?.words === signed.head.words && equalBytes(list.root(), signed.head.root)) this.#list = list;
    this.#tree = new ListTree(projection);
  }

  /**
   * Returns the revocation list's tree at the head's block.
   * @throws SwarmkeepError `no-head` if this member's list does not have the head's root (yet)
   */
  list(): DrlTree {
    if (this.#list !== undefined) return this.#list;
    const { head } = this.signed;
    const list = this.#tree.at(head.blockNumber);
    if (!equalBytes(list.root(), head.root)) {
      throw new SwarmkeepError(`this member's revocation list does not match the root of head ${head.number}`, {
        kind: "network",
        code: "no-head",
        advice: "Use another validator; this one may still be reading blocks.",
      });
    }
    this.#list = list;
    return list;
  }
}

export class HeadStore {
  readonly #path: string;
  readonly #projection: Projection;
  /** A member stores both the heads that it signs and those that it fetches. */
  readonly #writes = new WorkQueue();
  #newest: Proving | undefined;
  /** The newest head with an Ed25519 signature. It can lag, since that signature is made after the BLS signature. */
  #newestEd25519: Proving | undefined;
  /** The last result of `newestBy`, for a head's signature and a group key. */
  #verdict: { readonly bls: Uint8Array; readonly key: Uint8Array; readonly isSigned: boolean } | undefined;

  private constructor(path: string, projection: Projection) {
    this.#path = path;
    this.#projection = projection;
  }

  static async open(path: string, projection: Projection): Promise<HeadStore> {
    const store = new HeadStore(path, projection);
    const bytes = await readIfPresent(path, 4_096);
    if (bytes === undefined) return store;
    try {
      store.#take(decodeSignedDrlHead(bytes));
    } catch (cause) {
      throw new SwarmkeepError(`${path} contains no signed revocation head`, {
        kind: "environment",
        code: "head-file-damaged",
        advice: "Remove it: the committee signs the next head within minutes.",
        details: { path },
        cause,
      });
    }
    return store;
  }

  get newest(): SignedDrlHead | undefined {
    return this.#newest?.signed;
  }

  /**
   * Returns the newest head if these group keys have signed it. A head of earlier keys may be a thief's, so it is only
   * served until it is replaced.
   */
  newestBy(trust: HeadTrust, checks: SignatureChecks): SignedDrlHead | undefined {
    const [{ newest }, key] = [this, trust.keys.bls];
    if (newest === undefined) return undefined;
    const { head, bls } = newest;
    if (this.#verdict?.bls !== bls || this.#verdict.key !== key) {
      const isSigned = verifyByGroup(COSE_ALG.bls, trust.keys, drlHeadToSign(COSE_ALG.bls, head, trust), bls, checks);
      this.#verdict = { bls, key, isSigned };
    }
    return this.#verdict.isSigned ? newest : undefined;
  }

  /** Stores a verified head, unless the same group keys have signed the stored one and that is at least as new. */
  async put(signed: SignedDrlHead, trust: HeadTrust, checks: SignatureChecks): Promise<void> {
    await this.#writes.run(async () => {
      if (signed.head.number <= (this.newestBy(trust, checks)?.head.number ?? -1)) return;
      await writeAtomically(this.#path, encodeSignedDrlHead(signed));
      this.#verdict = { bls: signed.bls, key: trust.keys.bls, isSigned: true };
      this.#take(signed);
    });
  }

  /**
   * Adds the Ed25519 signature to the newest head. Signatures of other heads are ignored.
   * @throws SwarmkeepError `bad-head-signature`
   */
  async putSignature(number: number, signature: Uint8Array, trust: HeadTrust, checks: SignatureChecks): Promise<void> {
    const { newest } = this;
    if (newest === undefined || newest.head.number !== number || newest.ed25519 !== null) return;
    const message = drlHeadToSign(COSE_ALG.eddsa, newest.head, trust);
    if (!verifyByGroup(COSE_ALG.eddsa, trust.keys, message, signature, checks)) {
      throw new SwarmkeepError(`the Ed25519 signature of head ${number} is invalid`, {
        kind: "refused",
        code: "bad-head-signature",
        advice: "Create it again with other members.",
      });
    }
    const signed = { ...newest, ed25519: signature };
    await this.#writes.run(async () => {
      if (this.newest !== newest) return;
      await writeAtomically(this.#path, encodeSignedDrlHead(signed));
      this.#take(signed);
    });
  }

  /** Returns a revocation proof for a device under the newest head. @throws SwarmkeepError `no-head` or `not-listed` */
  proof(index: number, algorithm: GroupAlgorithm): Uint8Array {
    const proving = algorithm === COSE_ALG.bls ? this.#newest : this.#newestEd25519;
    const signature = algorithm === COSE_ALG.bls ? proving?.signed.bls : proving?.signed.ed25519;
    if (proving === undefined || signature === undefined || signature === null) {
      throw new SwarmkeepError("there is no signed revocation head yet", {
        kind: "network",
        code: "no-head",
        advice: "Try again in a few seconds.",
      });
    }
    const { position } = drlPosition(index);
    const { head } = proving.signed;
    if (position >= head.words) {
      throw new SwarmkeepError(`device ${index} is not covered by the ${head.words} words of head ${head.number}`, {
        kind: "refused",
        code: "not-listed",
        advice: "Try again after the next head, or check the device's index.",
      });
    }
    const { word, path } = proving.list().prove(position);
    return encodeDrlProof({ head, algorithm, signature, word, path });
  }

  #take(signed: SignedDrlHead): void {
    this.#newest = new Proving(signed, this.#projection, this.#newest);
    if (signed.ed25519 !== null) this.#newestEd25519 = this.#newest;
  }
}
