/**
 * The root of a device's shards: delivered by the factory, or stored by holders and sealed to the device's identity key
 * (docs/protocol/shards.md, section 9). The sender of a sealed root is unknown, so a root is stored only after
 * shards were found under the ids derived from it.
 */
import type { Holder, ShardMapTerms } from "../../shards/core/shard-map.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import { holdersOf } from "../../shards/keys/placement.js";
import { type FetchShard, type FetchedShards, refusalOfAll } from "../../shards/keys/reconstruct.js";
import { openRoot, sealedRootId } from "../../shards/keys/sealed-root.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";

export interface RootSearch {
  readonly keystore: DeviceKeystore;
  readonly fetch: FetchShard;
  readonly nearest: (holders: readonly Holder[]) => readonly Holder[];
  /** Fetches the shards whose ids are derived from a root. @throws ShardError if there are none */
  readonly shardsOf: (root: Uint8Array) => Promise<FetchedShards>;
}

/**
 * Asks holders one after another for the sealed root until one is correct, and stores it.
 * @returns the root, which the caller erases, and the shards that confirmed it
 * @throws SwarmkeepError `no-shard-root`; the holders' error if all of them refuse
 */
export async function findRoot(
  context: ShardContext,
  terms: ShardMapTerms,
  { keystore, fetch, nearest, shardsOf }: RootSearch,
): Promise<{ readonly root: Uint8Array; readonly fetched: FetchedShards }> {
  const { identity } = keystore;
  // A key that cannot leave its hardware cannot decrypt here: such a device gets its root from the factory.
  const privateKey = identity === keystore.tokenKey ? undefined : await keystore.privateKey?.(identity.key);
  const id = sealedRootId(context);
  const asked = privateKey === undefined ? [] : nearest(holdersOf(id, terms.holders, terms.replicas));
  const problems: unknown[] = [];
  for (const holder of asked) {
    let root: Uint8Array | undefined;
    try {
      const sealed = await fetch(holder, id);
      root = sealed && privateKey && (await openRoot(privateKey, context, sealed));
      if (root === undefined) continue;
      const fetched = await shardsOf(root);
      await keystore.keepShardRoot?.(root);
      return { root, fetched };
    } catch (error) {
      wipe(root);
      problems.push(error);
    }
  }
  throw refusalOfAll(problems, asked.length) ?? noShardRoot(context.version, problems);
}

export function noShardRoot(version: number | undefined, problems: readonly unknown[] = []): SwarmkeepError {
  const [first] = problems;
  const why = first === undefined ? "" : `: ${first instanceof Error ? first.message : String(first)}`;
  const where = version === undefined ? "" : `, and version ${version} has none sealed to its identity key`;
  return new SwarmkeepError(`this device has no shard root${where}${why}`, {
    kind: "usage",
    code: "no-shard-root",
    advice:
      "If its delivery has the file shard-root.sealed, run `device init DELIVERY`. Otherwise ask its registrar for the next version (`swarmkeep shards generate`), which contains its root.",
    details: { version },
    ...(first === undefined ? {} : { cause: first }),
  });
}
