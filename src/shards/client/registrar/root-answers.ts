/** Collects devices' requests for their roots from the holders, and answers them (docs/protocol/shards.md, section 9). */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { isSameKey } from "../../../base/encoding/same-key.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { keyStanding } from "../../../committee/client/key-standing.js";
import { batchesOfFleet } from "../../../committee/client/mesh-state.js";
import { MAXIMUM_IDS, contentHash } from "../../core/messages.js";
import {
  MAXIMUM_ROOT_REQUESTS,
  type RootRequest,
  type RootRequestTrust,
  checkRootRequest,
  decodeRootRequest,
} from "../../core/root-request.js";
import { type Holder, decodeHolders } from "../../core/shard-map.js";
import { holdersOf } from "../../keys/placement.js";
import { signingMaster } from "../../keys/root-signature.js";
import { type GeneratorFiles, isOfFormerMaster } from "./carried-key.js";
import { readRequestedKeys, saveRequestedKeys } from "./requested-keys.js";
import type { Run } from "./shard-folder.js";
import { type HolderAccess, type OpenHolders, type ShardRow, openHolders } from "./shard-holders.js";
import { rootRows } from "./shard-roots.js";

/** Time after which a holder is asked for no further requests, so that a slow one cannot hold up a rotation. */
const COLLECTING_SECONDS = 20;

/**
 * Adds the requested roots to a version, and records their keys for later versions. The caller holds the fleet's lock.
 * @returns the number of devices that were answered
 */
export async function answerRootRequests(generator: GeneratorFiles & HolderAccess, run: Run): Promise<number> {
  const { fleetId, version } = run;
  if (await isOfFormerMaster(generator, run)) return 0;
  const holders = openHolders(generator, decodeHolders(fromHex0x(run.holders)));
  try {
    const requests = await validRequests(generator, holders, run);
    if (requests.length === 0) return 0;
    const known = await readRequestedKeys(generator, fleetId);
    const master = await signingMaster(generator.source);
    const answers = new Map<number, { readonly rows: readonly ShardRow[] } & Pick<RootRequest, "recipient">>();
    for (const { device, recipient, certificate } of requests.toSorted((a, b) => a.version - b.version)) {
      const earlier = known.get(device);
      if (earlier !== undefined && isSameKey(earlier.key, recipient)) continue;
      // A first-boot device keeps its first key, so that a certificate that is obtained later does not get its root.
      if (certificate !== null && earlier?.isReplaceable === false) continue;
      const context = { meshId: generator.ledger.mesh.meshId, device, version };
      const rows = await rootRows(master, recipient, context).catch(ifInvalidKey);
      if (rows !== undefined) answers.set(device, { rows, recipient });
    }
    const all = [...answers.values()].flatMap(({ rows }) => rows);
    const delivered = await deliverToAny(holders, run, all);
    // A key is recorded once its root is out. A signature that is still missing comes with the next version.
    const answered = [...answers].filter(([, { rows }]) => delivered.has(rows[0] as ShardRow));
    for (const [device, { recipient }] of answered) known.set(device, { key: recipient, isReplaceable: false });
    if (answered.length > 0) await saveRequestedKeys(generator, fleetId, known);
    return answered.length;
  } finally {
    holders.close();
  }
}

/** Passes on the errors of the master's token. Others come from a key that is not a point of its curve. */
function ifInvalidKey(error: unknown): undefined {
  if (error instanceof SwarmkeepError) throw error;
  return undefined;
}

/** Returns the authentic requests that name this version or the previous one. */
async function validRequests(access: HolderAccess, holders: OpenHolders, run: Run): Promise<RootRequest[]> {
  const collected = await Promise.all(holders.list.map((holder) => collect(access, holders, holder, run)));
  const bodies = new Map(collected.flat().map((body) => [toHex0x(contentHash(body)), body]));
  if (bodies.size === 0) return [];
  const trust = await readTrust(access, run.fleetId);
  return [...bodies.values()].flatMap((body) => {
    try {
      const request = decodeRootRequest(body);
      checkRootRequest(request, trust);
      return request.version === run.version || request.version === run.version - 1 ? [request] : [];
    } catch (error) {
      if (error instanceof SwarmkeepError) return [];
      throw error;
    }
  });
}

async function collect(
  { nowSeconds }: HolderAccess,
  holders: OpenHolders,
  holder: Holder,
  run: Run,
): Promise<Uint8Array[]> {
  const end = nowSeconds() + COLLECTING_SECONDS;
  const pages: Uint8Array[][] = [];
  while (pages.length <= MAXIMUM_ROOT_REQUESTS / MAXIMUM_IDS && nowSeconds() < end) {
    // A device leaves its request at several holders, so one that fails or lacks the route is skipped.
    const page = await holders.rootRequests(holder, run, (pages.at(-1) ?? []).map(contentHash)).catch(() => []);
    if (page.length === 0) break;
    pages.push(page);
  }
  return pages.flat();
}

async function readTrust({ ledger, nowSeconds }: HolderAccess, fleetId: number): Promise<RootRequestTrust> {
  const { meshId } = ledger.mesh;
  const { generation, edKey } = await ledger.contracts.groupKeys.office();
  // X.509 certificates need only the Ed25519 key.
  const keys = { ed25519: fromHex0x(edKey), bls: new Uint8Array() };
  const { areStolen } = await keyStanding(ledger);
  return {
    meshId,
    batches: await batchesOfFleet(ledger, fleetId),
    committee: areStolen ? undefined : { meshId, generation: Number(generation), keys },
    now: nowSeconds(),
    signatures: nativeSignatures,
  };
}

/** Returns the rows that at least one of their holders has accepted. */
async function deliverToAny(holders: OpenHolders, run: Run, rows: ShardRow[]): Promise<Set<ShardRow>> {
  const placed = rows.map((row) => ({ row, at: holdersOf(row.id, holders.list, run.replicas) }));
  const deliveries = holders.list.map(async (holder) => {
    const own = placed.filter(({ at }) => at.includes(holder)).map(({ row }) => row);
    await holders.deliverTo(holder, run, own);
    return own;
  });
  const results = await Promise.allSettled(deliveries);
  return new Set(results.flatMap((result) => (result.status === "fulfilled" ? result.value : [])));
}
