/**
 * Keeps devices' requests for their roots until the registrar collects them (docs/protocol/shards.md, section 9). They
 * are only in memory, since a device repeats its request whenever it misses its root.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { deviceRevoked } from "../../base/statements/errors.js";
import { type CallerOptions, committeeTrust } from "../../committee/node/published.js";
import { MAXIMUM_IDS, type SampleRequest, contentHash } from "../core/messages.js";
import { MAXIMUM_ROOT_REQUESTS, checkRootRequest, decodeRootRequest } from "../core/root-request.js";

interface Waiting {
  readonly fleetId: number;
  readonly version: number;
  readonly hash: string;
  readonly body: Uint8Array;
}

export class RootRequests {
  readonly #options: CallerOptions;
  /** By registrar and device, so that no tenant displaces another's requests, and a device has one place. */
  readonly #waiting = new Map<string, BoundedMap<number, Waiting>>();

  constructor(options: CallerOptions) {
    this.#options = options;
  }

  /** @throws Refusal as `checkRootRequest`; SwarmkeepError `revoked` */
  add(body: Uint8Array): void {
    const { context, ledger, signatures, nowSeconds } = this.#options;
    const { projection, committee } = ledger;
    const request = decodeRootRequest(body);
    const { device, version } = request;
    const [batch, now] = [projection.batchOf(BigInt(device)), nowSeconds()];
    checkRootRequest(request, {
      meshId: context.meshId,
      batches: batch === undefined ? [] : [batch],
      committee: committee && committeeTrust(context, { committee, projection }, now),
      now,
      signatures,
    });
    if (projection.bitmap.isRevoked(device)) throw deviceRevoked(device);
    const fleetId = Number(batch?.fleetId);
    const waiting = this.#tableOf(fleetId);
    // Anyone who has seen an earlier request can replay it.
    if (version < (waiting.get(device)?.version ?? 0)) return;
    waiting.set(device, { fleetId, version, hash: toHex0x(contentHash(body)), body: Uint8Array.from(body) });
  }

  /** Drops a fleet's requests whose hashes are `ids`, and returns the oldest of the others. */
  collect({ fleetId, ids }: SampleRequest): Uint8Array[] {
    const [waiting, received] = [this.#tableOf(fleetId), new Set(ids.map((id) => toHex0x(id)))];
    const page: Uint8Array[] = [];
    for (const [device, request] of waiting) {
      if (request.fleetId !== fleetId) continue;
      if (received.has(request.hash)) waiting.delete(device);
      else if (page.length < MAXIMUM_IDS) page.push(request.body);
    }
    return page;
  }

  #tableOf(fleetId: number): BoundedMap<number, Waiting> {
    const registrar = this.#options.ledger.projection.fleets.get(BigInt(fleetId))?.registrar ?? "";
    const table = this.#waiting.get(registrar) ?? new BoundedMap(MAXIMUM_ROOT_REQUESTS);
    this.#waiting.set(registrar, table);
    return table;
  }
}
