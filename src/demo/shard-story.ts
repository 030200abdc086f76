/**
 * Demonstrates the registrar's way: its generator splits a key for each device of its fleet into shards, the
 * validators store them, and the lamp reconstructs its own to sign. Then the next version replaces the old
 * one, and a lost holder is replaced.
 */
import { createHash } from "node:crypto";

import { fromHex0x } from "../base/encoding/hex.js";
import { decodeHolders } from "../shards/core/shard-map.js";
import type { DeviceShards } from "../device/shards/shards-interface.js";
import { withSender } from "../committee/client/ledger.js";
import { type Run, type ShardSettings } from "../shards/client/registrar/shard-folder.js";
import { checkHolders, replaceHolders } from "../shards/client/registrar/shard-keeping.js";
import { batchesFolder } from "../fleet/registrar-folder.js";
import { openMaster } from "../shards/client/registrar/shard-master.js";
import { type Generator, countOf, generateShards } from "../shards/client/registrar/shard-runs.js";
import { invalidateShards } from "../shards/client/registrar/map-changes.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { messageDigest, verifyOnce } from "../shards/keys/one-time-keys.js";
import { SCHEME } from "../shards/keys/splitting.js";
import { KEY_TYPE } from "../base/statements/cose.js";
import type { Progress } from "../terminal/progress.js";
import { type Fleet, hasValidGrant } from "./fleet-story.js";
import { whileSuspended } from "./signals.js";
import { type LocalMesh, patiently, until } from "../local/local-mesh.js";

export const ORDER: Omit<ShardSettings, "fleetId"> = {
  scheme: SCHEME.shamir,
  threshold: 3,
  shards: 5,
  replicas: 3,
  // Few keys, so that generating them for the whole fleet takes a second or two. A device that signs regularly would
  // have a thousand.
  oneTimeKeys: 16,
  oneTimeType: KEY_TYPE.ed25519,
  validSeconds: 86_400,
  graceSeconds: 3_600,
};
const FIRMWARE = new TextEncoder().encode("firmware of the lamp, release 7");

/** A device that has the key of one version of its fleet's shards. */
export interface RebuiltKey {
  readonly shards: DeviceShards;
  readonly fleetId: number;
  readonly version: number;
}

/** Returns undefined if the fleet's grant has expired. */
export async function tellShardStory(
  local: LocalMesh,
  fleet: Fleet,
  progress: Progress,
): Promise<RebuiltKey | undefined> {
  const { registrar, lamp } = fleet;
  const { ledger } = local;
  const fleetId = lamp.agent.provisioning.enrolment.fleetId;
  if (!(await hasValidGrant(local, fleetId, "Shards", progress))) return undefined;
  const source = await openMaster(registrar);
  const folder = await registrar.folder.folder("shards");
  const batches = batchesFolder(registrar);
  const { wallet, sealer } = registrar;
  const shards = await lamp.agent.shards();
  try {
    return await withSender(ledger.endpoint, wallet, async (sender) => {
      const nowSeconds = (): number => Math.floor(Date.now() / 1000);
      const generator: Generator = { ledger, sender, wallet, sealer, folder, batches, source, nowSeconds };
      const order = { ...ORDER, fleetId };
      const first = await generate(generator, order, progress);
      await useKey(local, shards, first, progress);
      const { version } = await rotate(local, { generator, order, first, shards }, progress);
      return { shards, fleetId, version };
    });
  } finally {
    await source.close();
  }
}

async function generate(generator: Generator, order: ShardSettings, progress: Progress): Promise<Run> {
  return progress.step("shards", async () => {
    const run = await patiently(() => generateShards(generator, order));
    const kept = decodeHolders(fromHex0x(run.holders)).length;
    const detail = `keys of ${countOf(run)} devices, ${run.threshold} of ${run.shards} shards each, ${run.replicas} copies with ${kept} holders; one root on the ledger`;
    return { detail, value: run };
  });
}

/** Waits until the members that a device contacts have read a version. */
export async function awaitVersion({ running }: LocalMesh, shards: DeviceShards, version: number): Promise<void> {
  await until(running, `the committee signs version ${version} of the shard map`, 60, async () => {
    try {
      return (await shards.map()).version >= version;
    } catch (error) {
      if (error instanceof SwarmkeepError) return false;
      throw error;
    }
  });
}

async function useKey(local: LocalMesh, shards: DeviceShards, run: Run, progress: Progress): Promise<void> {
  await progress.step("rebuild", async () => {
    await awaitVersion(local, shards, run.version);
    const shown = await shards.withSeed((seed) => createHash("sha256").update(seed).digest("hex").slice(0, 8));
    const detail = `the lamp fetches and verifies its shards, and reconstructs its key (hash ${shown}...)`;
    return { detail, value: undefined };
  });
  await progress.step("sign once", async () => {
    const digest = await messageDigest([FIRMWARE]);
    const { signature, root } = await shards.signOnce(digest, { offline: true });
    if (!verifyOnce(signature, root, digest)) throw new Error("a one-time signature does not verify");
    const detail = `the lamp signs with one-time key ${signature.index} of ${signature.count}, offline; verified with its key and path`;
    return { detail, value: undefined };
  });
}

interface Rotating {
  readonly generator: Generator;
  readonly order: ShardSettings;
  readonly first: Run;
  readonly shards: DeviceShards;
}

async function rotate(
  local: LocalMesh,
  { generator, order, first, shards }: Rotating,
  progress: Progress,
): Promise<Run> {
  const next = await progress.step("rotate keys", async () => {
    const run = await patiently(() => generateShards(generator, order));
    await awaitVersion(local, shards, run.version);
    const version = await shards.withSeed((_, { terms }) => terms.version);
    return { detail: `version ${version} of all shards; the lamp uses it`, value: run };
  });
  await progress.step("old refused", async () => {
    await invalidateShards(generator, first);
    const { running } = local;
    const old = { ...first, holders: decodeHolders(fromHex0x(first.holders)) };
    let left = old.holders.length;
    await until(running, "holders delete the old version", 60, async () => {
      const checks = await checkHolders(generator, first);
      left = checks.filter(({ shards: count }) => count > 0).length;
      return left === 0;
    });
    return {
      detail: `version ${first.version} was invalidated, and deleted by its ${old.holders.length} holders`,
      value: undefined,
    };
  });
  await progress.step("holder lost", async () => {
    const [victim] = local.running.validators;
    if (victim === undefined) throw new Error("there is no validator");
    const known = decodeHolders(fromHex0x(next.holders));
    return whileSuspended([victim.pid], async () => {
      const failed = (await checkHolders(generator, next)).filter(({ isGood }) => !isGood).map(({ holder }) => holder);
      const after = await replaceHolders(generator, next, failed);
      const copies = decodeHolders(fromHex0x(after.holders)).length;
      const detail = `${failed.length} of ${known.length} holders is stopped and fails its challenge; the other ${copies} copy its shards`;
      return { detail, value: undefined };
    });
  });
  return next;
}
