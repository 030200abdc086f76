/**
 * Changes at the former contracts between the last copy and the move. Contracts that ignore their predecessor apply such
 * an item once t members have confirmed it, because they cannot tell it from a change after the move.
 */
import { AbiCoder, keccak256 } from "ethers";

import { inParallel } from "../../base/runtime/in-parallel.js";
import { INTERFACES, type MeshAddresses, type MeshContracts } from "../contracts.js";
import type { Projection } from "../projection.js";
import {
  AT_ONCE,
  type Comparison,
  type LateCall,
  PARALLEL,
  type ShardRecords,
  devicesOf,
  mapInWords,
  partsOf,
} from "./comparison.js";

export interface LateItem {
  readonly contract: "revocations" | "shards";
  /** The fields of `IRevocationList.LateWord` or `IShardMap.LateMap`, in order. */
  readonly fields: readonly (bigint | boolean)[];
  /** Says what is missing. */
  readonly description: string;
}

const TYPES = {
  revocations: ["uint32", "uint256", "uint256"],
  shards: ["uint64", "uint64", "uint32", "uint48", "uint32", "bool"],
} as const;

const hashOf = ({ contract, fields }: LateItem): string =>
  keccak256(AbiCoder.defaultAbiCoder().encode(TYPES[contract], fields));

export class LateItems {
  /** Hashes of the items that the next contracts were seen to have. */
  readonly #present = new Set<string>();

  /** Returns the items that the mesh's events show, and the next contracts lack at the newest block. */
  async missing({ next }: Comparison, projection: Projection, shards: ShardRecords): Promise<readonly LateItem[]> {
    const { end } = await next.revocations.adoption();
    // Words from `end` on belong to devices that were not copied.
    const words = [...projection.missingWords.words].filter(([word]) => word < end);
    const checks = [
      ...words.map(([word, bits]) => wordCheck(next, word, bits)),
      ...shards.all().flatMap((version) => (version.isLeft === false ? [mapCheck(next, version)] : [])),
    ];
    await inParallel(checks, PARALLEL, async ({ item, isPresent }) => {
      const hash = hashOf(item);
      if (!this.#present.has(hash) && (await isPresent())) this.#present.add(hash);
    });
    return checks.map(({ item }) => item).filter((item) => !this.#present.has(hashOf(item)));
  }
}

interface Check {
  readonly item: LateItem;
  isPresent(this: void): Promise<boolean>;
}

function wordCheck({ revocations }: MeshContracts, word: number, bits: { revoked: bigint; held: bigint }): Check {
  const { revoked, held } = bits;
  const lists = Object.entries({ revocation: revoked, hold: held }).filter(([, mask]) => mask !== 0n);
  const description = lists.map(([name, mask]) => `the ${name} of devices ${devicesOf(word, mask).join(" ")}`);
  return {
    item: { contract: "revocations", fields: [BigInt(word), revoked, held], description: description.join(", and ") },
    async isPresent() {
      const [revokedHere, adopted] = await Promise.all([revocations.revoked(word), revocations.adoptedHolds(word)]);
      return ((revoked | (held & ~adopted)) & ~revokedHere) === 0n;
    },
  };
}

function mapCheck({ shards }: MeshContracts, known: ReturnType<ShardRecords["all"]>[number]): Check {
  const { fleetId, subject, invalidated } = known;
  const { version, validUntil, graceSeconds } = known.map;
  return {
    item: {
      contract: "shards",
      fields: [fleetId, subject, version, validUntil, graceSeconds, invalidated],
      description: `the ${invalidated ? "invalidation" : "shortening"} of ${mapInWords(fleetId, subject, version)}`,
    },
    async isPresent() {
      const here = await shards.mapOf(fleetId, subject, version);
      const isAsShort = here.terms.validUntil <= validUntil && here.terms.graceSeconds <= graceSeconds;
      return isAsShort && (here.invalidated || !invalidated);
    },
  };
}

/** Returns the calls with which the member in `seat` confirms the items that it has not confirmed in this epoch. */
export async function confirmationCalls(
  next: MeshContracts,
  addresses: MeshAddresses,
  items: readonly LateItem[],
  seat: bigint,
): Promise<readonly LateCall[]> {
  const confirmed = new Set<LateItem>();
  await inParallel(items, PARALLEL, async (item) => {
    if ((((await next[item.contract].confirmations(hashOf(item))) >> seat) & 1n) === 1n) confirmed.add(item);
  });
  return (["revocations", "shards"] as const).flatMap((contract) => {
    const open = items.filter((item) => item.contract === contract && !confirmed.has(item));
    const abi: { encodeFunctionData(name: string, values: unknown[]): string } = INTERFACES[contract];
    return partsOf(open, AT_ONCE.confirmations).map((part) => ({
      kind: contract === "shards" ? "maps" : contract,
      count: part.length,
      to: addresses[contract],
      data: abi.encodeFunctionData("adoptLate", [part.map(({ fields }) => fields)]),
      action: `confirm late ${contract === "shards" ? "restrictions of shard maps" : "revocations and holds"}`,
    }));
  });
}
