/**
 * Cleans up shares and records that a custodian no longer needs (docs/protocol/custody.md, section 14). Nobody tells
 * a custodian about an abandoned creation, or about the deletion of a key for which it is on standby, so it asks its
 * peers. Neither missing answers nor a dishonest minority can cause an erasure. A key version is complete once every
 * one of its custodians has signed a receipt for its shares.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type Custodian as KeyCustodian, type KeyPlan, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import type { CompleteRecord } from "../core/succession.js";
import type { CustodianClient } from "../client/custodian-client.js";
import { leastLiveVersion } from "./unerased-records.js";
import { isComplete, rivalsOf, withoutRivals } from "./kept-key.js";
import type { Mandates } from "./mandates.js";
import type { HeldVersion, ShareVault } from "./share-vault.js";

export interface LeftoversOptions {
  readonly vault: Pick<ShareVault, "key" | "keep" | "erase" | "inTurn" | "has">;
  readonly mandates: Mandates;
  readonly client: Pick<CustodianClient, "newest" | "status">;
  /** This custodian's TLS pin. */
  readonly pin: Uint8Array;
  readonly finish: (complete: CompleteRecord) => Promise<void>;
}

/** Time for which a client can complete an interrupted creation. */
const CREATION_SECONDS = 30 * 86_400;

export class Leftovers {
  readonly #options: LeftoversOptions;

  constructor(options: LeftoversOptions) {
    this.#options = options;
  }

  /**
   * Erases the versions that compete with the customer's chosen one, once all its custodians report the same
   * irrevocable choice.
   */
  async eraseRivals(id: string, chosen: KeyRecord): Promise<void> {
    const { vault, client } = this.#options;
    const answers = await Promise.all(this.#others(chosen.plan).map((one) => client.status(one, chosen.plan.keyId)));
    await vault.inTurn(id, async () => {
      const kept = await vault.key(id);
      if (kept?.chosen === undefined || !equalBytes(recordDigest(kept.chosen), recordDigest(chosen))) return;
      const isAgreed = answers.every(({ records }) => {
        const has = (record: KeyRecord): boolean => records.some((one) => equalBytes(one, recordDigest(record)));
        return has(chosen) && !rivalsOf(kept).some(({ record }) => has(record));
      });
      if (!isAgreed) return;
      const versions = withoutRivals(kept);
      await (versions.length === 0 ? vault.erase(id) : vault.keep(id, { ...kept, versions }));
    });
  }

  /**
   * Erases a first version that was never completed, if too few custodians have shares of it. Age alone proves nothing:
   * a client may use a key whose receipts never arrived here.
   */
  async eraseGivenUp(id: string, { record, stored }: HeldVersion, nowSeconds: number): Promise<void> {
    const { vault, client } = this.#options;
    const { plan } = record;
    if (nowSeconds - stored < CREATION_SECONDS) return;
    const others = this.#others(plan);
    const answers = await Promise.allSettled(others.map((one) => client.status(one, plan.keyId)));
    const lacking = sharesOf(others, answers, ({ records }) => records.length === 0);
    if (lacking < plan.threshold || shareCount(plan) - lacking >= plan.threshold) return;
    await vault.inTurn(id, async () => {
      const [first, second] = (await vault.key(id))?.versions ?? [];
      if (first !== undefined && second === undefined && !isComplete(first)) await vault.erase(id);
    });
  }

  /**
   * Updates the record of a key in which this custodian holds no shares, and forgets the key once its custodians have
   * deleted it.
   */
  async follow(id: string): Promise<void> {
    const { vault, mandates, client, finish } = this.#options;
    const standby = await mandates.standby(id);
    const known = standby ?? (await mandates.steps(id)).at(-1);
    if (known === undefined || vault.has(id)) return;
    const { plan } = known.record;
    const others = this.#others(plan);
    const answers = await Promise.allSettled(others.map((one) => client.newest(one, plan.keyId, known)));
    const least = leastLiveVersion(plan, this.#options.pin);
    const isAlive = (one: CompleteRecord | undefined): one is CompleteRecord =>
      one !== undefined && one.record.plan.version >= least;
    const found = answers.map((one) => (one.status === "fulfilled" ? one.value : undefined)).filter(isAlive);
    for (const one of standby === undefined ? [] : found.filter(({ record }) => bytesToHex(record.plan.keyId) === id)) {
      // Ignore an invalid answer, so that the remaining answers are still processed.
      await finish(one).catch(() => undefined);
    }
    if (found.length > 0 || sharesOf(others, answers, (one) => !isAlive(one)) < plan.threshold) return;
    await vault.inTurn(id, async () => {
      const now = (await mandates.standby(id)) ?? (await mandates.steps(id)).at(-1);
      const isSame =
        now !== undefined && bytesToHex(recordDigest(now.record)) === bytesToHex(recordDigest(known.record));
      if (isSame && !vault.has(id)) await mandates.erase(id);
    });
  }

  #others({ custodians }: KeyPlan): readonly KeyCustodian[] {
    return custodians.filter(({ pin }) => !equalBytes(pin, this.#options.pin));
  }
}

/** Counts the shares of the custodians whose answer satisfies `isMeant`. */
function sharesOf<T>(
  custodians: readonly KeyCustodian[],
  answers: readonly PromiseSettledResult<T>[],
  isMeant: (answer: T) => boolean,
): number {
  return shareCount({
    custodians: custodians.filter((_, i) => answers[i]?.status === "fulfilled" && isMeant(answers[i].value)),
  });
}
