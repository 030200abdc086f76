/** Keeps the device's stored revocation proof so new that it outlasts the mesh's outage budget. */
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { freshnessOfList, hasOutageBudget } from "../../base/statements/mesh-times.js";
import { type DrlHead, decodeDrlProof } from "../../ca/core/drl.js";
import type { Agent } from "../agent-interface.js";
import type { DeviceStore } from "../store.js";
import { LISTING_FILE, readListing } from "./own-listing.js";

/** A file, so that the agent knows of it after a restart, and if the signer is another process. */
const USE_FILE = "uses-proofs";

/** The remaining validity at which a stored proof is replaced: the outage budget, and a quarter of the freshness limit. */
export function renewalMargin(head: DrlHead): number {
  return head.expires - head.issued - (3 * freshnessOfList(head)) / 4;
}

export class ProofKeeper {
  readonly #store: DeviceStore;
  #isUsed = false;
  #askedAt = 0;

  constructor(store: DeviceStore) {
    this.#store = store;
  }

  /** Notes a proof that goes into a presentation or message. Devices that use only TLS cause no requests for proofs. */
  async noteUse(proof: Uint8Array | undefined): Promise<void> {
    if (this.#isUsed || proof === undefined || !hasOutageBudget(decodeDrlProof(proof).head)) return;
    this.#isUsed = true;
    const path = this.#store.folder.file(USE_FILE);
    if ((await readIfPresent(path)) === undefined) await writeAtomically(path, "", PUBLIC_FILE);
  }

  /** Fetches a proof if one is due. A revoked or held device would ask in vain. */
  async keep(agent: Agent, signal: AbortSignal): Promise<void> {
    const { folder } = this.#store;
    this.#isUsed ||= (await readIfPresent(folder.file(USE_FILE))) !== undefined;
    if (!this.#isUsed || (await readListing(folder.file(LISTING_FILE))) !== undefined) return;
    const [stored, certificate, now] = [await this.#store.proof(), await agent.certificate(), agent.now()];
    if (certificate === undefined || (stored !== undefined && !this.#isDue(decodeDrlProof(stored).head, now))) return;
    this.#askedAt = now;
    await agent.drlProof({ algorithm: certificate.algorithm, signal });
  }

  #isDue(head: DrlHead, now: number): boolean {
    const isOld = hasOutageBudget(head) && now >= head.expires - renewalMargin(head);
    return isOld && Math.abs(now - this.#askedAt) >= freshnessOfList(head) / 8;
  }
}
