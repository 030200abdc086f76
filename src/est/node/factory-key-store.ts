/**
 * Finds the device of a factory certificate in the pages that registrars have sent (docs/protocol/est.md, section
 * 2).
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { encodeCbor } from "../../base/encoding/cbor.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { countForAddress } from "../../base/net/request-rate.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import type { CalledRoute } from "../../committee/node/published.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import type { EstProof } from "../core/est-request.js";
import { type FactoryPage, decodeFactoryPage, factoryKeyOf } from "../../ca/core/names/factory-keys.js";
import {
  MAXIMUM_DEVICE_PAGES_LENGTH,
  PAGE_DEVICES,
  decodeDevicePages,
  pageOf,
} from "../../ca/core/names/device-page.js";
import { CA_PATH } from "../../ca/core/paths.js";
import type { Replication } from "../../ca/node/replication/replication.js";
import type { RuleStore, StoredRule } from "../../ca/node/names/rule-store.js";

/** Rate limit for uploads from one address. */
const DELIVERIES = { perSecond: 0.2, burst: 20 } as const;
/** Maximum number of a fleet's devices indexed under one key, since each slows down every request with that key. */
const REPETITIONS = 4;

const nameOf = (keyHash: Uint8Array): string => Buffer.from(keyHash).toString("latin1", 0, 16);

export class FactoryKeyStore {
  readonly pages: RuleStore<FactoryPage>;
  /** Device indexes by key hash. */
  readonly #devices = new Map<string, number | Set<number>>();
  /**
   * Pages by number, including a former registrar's: a fleet's keys stay reserved while its new registrar re-signs
   * them, unless the former registrar's grants are all cancelled.
   */
  readonly #stored = new Map<number, StoredRule<FactoryPage>>();
  readonly #replication: Pick<Replication, "expectReady">;

  constructor(pages: RuleStore<FactoryPage>, replication: Pick<Replication, "expectReady">) {
    this.#replication = replication;
    this.pages = pages;
    for (const { record } of pages.store.all()) this.#note(record, "add");
    pages.store.onChange((added, removed) => {
      if (removed !== undefined) this.#note(removed, "delete");
      if (added !== undefined) this.#note(added, "add");
    });
  }

  pageWith(index: number): FactoryPage | undefined {
    return this.pages.find(pageOf(index))?.rule;
  }

  /**
   * Returns the proof of a client that has shown this certificate in its handshake; undefined if its key is not listed.
   * Within a fleet, the device that was registered last has the key.
   * @param fleetId the only fleet to search
   * @throws SwarmkeepError `factory-key-ambiguous` if different validators have accepted the key for two fleets
   */
  proofOf(certificate: Uint8Array, fleetId?: number): EstProof["factory"] {
    const key = this.#devices.size === 0 ? undefined : factoryKeyOf(certificate);
    if (key === undefined) return undefined;
    let found: { readonly index: number; readonly fleetId: number } | undefined;
    for (const index of this.#indexesOf(nameOf(hashOfKey(key)))) {
      const page = this.pageWith(index);
      if (page === undefined || (fleetId === undefined ? page.needsLabel : page.fleetId !== fleetId)) continue;
      if (found !== undefined && found.fleetId !== page.fleetId) {
        throw refused(
          "factory-key-ambiguous",
          `fleets ${found.fleetId} and ${page.fleetId} both list the key of this factory certificate`,
          "Name the device's fleet with the EST label fleetNUMBER, as in /.well-known/est/fleet7/simpleenroll.",
        );
      }
      found = { index: Math.max(index, found?.index ?? 0), fleetId: page.fleetId };
    }
    return found && { index: found.index, key: subjectPublicKeyInfo(key) };
  }

  /** Returns the route on which registrars deliver pages. */
  route(): CalledRoute {
    const deliveries = new TokenBuckets(DELIVERIES);
    return {
      method: "POST",
      path: CA_PATH.factoryKeys,
      bodyBytes: MAXIMUM_DEVICE_PAGES_LENGTH,
      handle: async (exchange) => {
        countForAddress(deliveries, exchange);
        await this.#replication.expectReady();
        for (const page of decodeDevicePages(exchange.body)) await this.#take(page);
        return { body: encodeCbor(null) };
      },
    };
  }

  /**
   * Stores a page. Fails if a newer page takes precedence, so that an ineffective key withdrawal is not acknowledged.
   */
  async #take(encoded: Uint8Array): Promise<void> {
    this.#expectFree(encoded);
    const { signature, issued } = await this.pages.take(encoded);
    if (equalBytes(signature, decodeFactoryPage(encoded).signature)) return;
    throw refused(
      "factory-keys-outdated",
      `the factory keys of ${when(issued)} take precedence over these`,
      "Check the clock of the registrar's machine, and run the command again.",
    );
  }

  /**
   * Rejects keys that another fleet has listed, so that a tenant cannot hijack or block a device whose public key it
   * knows.
   */
  #expectFree(encoded: Uint8Array): void {
    const { kind } = this.pages.store;
    const record = kind.decode(encoded);
    const { fleetId, page, needsLabel, keyHashes } = record.rule;
    // Verify the signature first, so that outsiders cannot probe which keys are listed.
    kind.check(record, 0);
    for (const [position, keyHash] of keyHashes.entries()) {
      if (keyHash === null || needsLabel) continue;
      const fleets = [...this.#indexesOf(nameOf(keyHash))]
        .flatMap((index) => this.#stored.get(pageOf(index)) ?? [])
        .filter((other) => !other.rule.needsLabel && (other.rule.fleetId === fleetId || this.pages.isOfGrantee(other)))
        .map(({ rule }) => rule.fleetId);
      if (fleets.length === 0 || fleets.includes(fleetId)) continue;
      throw refused(
        "factory-key-taken",
        `fleet ${fleets[0]} has already listed the factory key of device ${page * PAGE_DEVICES + position}, and gets that device if its client names no fleet`,
        "Ask that fleet's registrar to withdraw the key, or run `swarmkeep fleet factory-keys BATCH --needs-label` and give the clients the address that it prints.",
      );
    }
  }

  #indexesOf(name: string): Set<number> {
    const known = this.#devices.get(name);
    return typeof known === "number" ? new Set([known]) : (known ?? new Set());
  }

  #note(record: StoredRule<FactoryPage>, change: "add" | "delete"): void {
    const { fleetId, page, keyHashes } = record.rule;
    if (change === "add") this.#stored.set(page, record);
    else this.#stored.delete(page);
    for (const [position, keyHash] of keyHashes.entries()) {
      if (keyHash === null) continue;
      const name = nameOf(keyHash);
      const indexes = this.#indexesOf(name);
      indexes[change](page * PAGE_DEVICES + position);
      const own = [...indexes].filter((index) => this.#stored.get(pageOf(index))?.rule.fleetId === fleetId);
      if (own.length > REPETITIONS) indexes.delete(Math.min(...own));
      const [first] = indexes;
      // Nearly every key has one device, and a set takes much more memory than a number.
      if (first === undefined) this.#devices.delete(name);
      else this.#devices.set(name, indexes.size === 1 ? first : indexes);
    }
  }
}
