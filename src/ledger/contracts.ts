/** Typed handles for the contracts of a mesh, and their addresses. */
import { Contract, ZeroAddress, getCreateAddress, type ContractRunner, type Interface } from "ethers";

import type {
  FleetRegistry,
  Generations,
  GroupKeys,
  KeyCeremony,
  Measurement,
  Recovery,
  Reputation,
  RevocationList,
  RewardPool,
  Rotation,
  ShardMap,
  TrustAnchor,
  ValidatorRegistry,
} from "../../typechain-types/index.js";
import { AttestationLog__factory } from "../../typechain-types/factories/AttestationLog__factory.js";
import { FleetRegistry__factory } from "../../typechain-types/factories/FleetRegistry__factory.js";
import { Generations__factory } from "../../typechain-types/factories/Generations__factory.js";
import { GroupKeys__factory } from "../../typechain-types/factories/GroupKeys__factory.js";
import { KeyCeremony__factory } from "../../typechain-types/factories/KeyCeremony__factory.js";
import { KeyDirectory__factory } from "../../typechain-types/factories/KeyDirectory__factory.js";
import { Measurement__factory } from "../../typechain-types/factories/Measurement__factory.js";
import { Recovery__factory } from "../../typechain-types/factories/Recovery__factory.js";
import { Reputation__factory } from "../../typechain-types/factories/Reputation__factory.js";
import { RevocationList__factory } from "../../typechain-types/factories/RevocationList__factory.js";
import { RewardPool__factory } from "../../typechain-types/factories/RewardPool__factory.js";
import { Rotation__factory } from "../../typechain-types/factories/Rotation__factory.js";
import { ShardMap__factory } from "../../typechain-types/factories/ShardMap__factory.js";
import { TrustAnchor__factory } from "../../typechain-types/factories/TrustAnchor__factory.js";
import { ValidatorRegistry__factory } from "../../typechain-types/factories/ValidatorRegistry__factory.js";
import { LedgerError } from "./errors.js";

/**
 * A mesh's contracts by name. The genesis lists all but six, which other contracts create in their constructors:
 * `fleets` creates `shards`, `ceremony` creates `generations`, `generations` creates `recovery`, and `rotation` creates
 * `measurement`, `reputation` and `rewards`.
 */
export interface MeshContracts {
  readonly anchor: TrustAnchor;
  readonly registry: ValidatorRegistry;
  readonly ceremony: KeyCeremony;
  readonly groupKeys: GroupKeys;
  readonly fleets: FleetRegistry;
  readonly revocations: RevocationList;
  readonly rotation: Rotation;
  readonly shards: ShardMap;
  readonly generations: Generations;
  readonly recovery: Recovery;
  readonly measurement: Measurement;
  readonly reputation: Reputation;
  readonly rewards: RewardPool;
}

export type ContractName = keyof MeshContracts;

/** Addresses, `0x` and 40 digits. */
export type MeshAddresses = Readonly<Record<ContractName, string>>;

export const CONTRACT_NAMES = [
  "anchor",
  "registry",
  "ceremony",
  "groupKeys",
  "fleets",
  "revocations",
  "rotation",
  "shards",
  "generations",
  "recovery",
  "measurement",
  "reputation",
  "rewards",
] as const;

/** Contracts that the genesis does not name, since another contract's constructor creates them. */
export const CREATED_NAMES = ["shards", "generations", "recovery", "measurement", "reputation", "rewards"] as const;

/** The mesh's contracts, plus the companion contracts that are deployed separately and survive a move. */
export type AnyContractName = ContractName | "directory" | "attestations";

/** Contracts that accept statements which operators approve. */
export type AcceptingName = ContractName | "attestations";

/** ABIs, including events and errors. */
export const INTERFACES: Readonly<Record<AnyContractName, Interface>> = {
  anchor: TrustAnchor__factory.createInterface(),
  registry: ValidatorRegistry__factory.createInterface(),
  ceremony: KeyCeremony__factory.createInterface(),
  groupKeys: GroupKeys__factory.createInterface(),
  fleets: FleetRegistry__factory.createInterface(),
  revocations: RevocationList__factory.createInterface(),
  rotation: Rotation__factory.createInterface(),
  shards: ShardMap__factory.createInterface(),
  generations: Generations__factory.createInterface(),
  recovery: Recovery__factory.createInterface(),
  measurement: Measurement__factory.createInterface(),
  reputation: Reputation__factory.createInterface(),
  rewards: RewardPool__factory.createInterface(),
  directory: KeyDirectory__factory.createInterface(),
  attestations: AttestationLog__factory.createInterface(),
};

/**
 * Returns typed ethers handles for the mesh's contracts.
 * @example
 * ```ts
 * const { anchor } = contractsAt(await addressesOf(address, provider), provider);
 * await anchor.meshId(); // => meshId
 * ```
 */
export function contractsAt(addresses: MeshAddresses, runner: ContractRunner): MeshContracts {
  // Avoid the factories' `connect`, which parses the ABI again on every call.
  const handles = CONTRACT_NAMES.map((name) => [name, new Contract(addresses[name], INTERFACES[name], runner)]);
  return Object.fromEntries(handles) as MeshContracts;
}

/** The anchor, and the addresses in its genesis. */
export type NamedAddresses = Omit<MeshAddresses, (typeof CREATED_NAMES)[number]>;

/**
 * Adds the addresses of contracts that others created, computed from the order of their creation.
 * @example
 * ```ts
 * const { anchor, registry, ceremony, groupKeys, fleets, revocations, rotation } = addresses;
 * allAddresses({ anchor, registry, ceremony, groupKeys, fleets, revocations, rotation }); // => addresses
 * ```
 */
export function allAddresses(named: NamedAddresses): MeshAddresses {
  const createdBy = (creator: string, nonce = 1): string => getCreateAddress({ from: creator, nonce });
  const generations = createdBy(named.ceremony);
  return {
    ...named,
    shards: createdBy(named.fleets),
    generations,
    recovery: createdBy(generations),
    measurement: createdBy(named.rotation, 1),
    reputation: createdBy(named.rotation, 2),
    rewards: createdBy(named.rotation, 3),
  };
}

/**
 * Reads all addresses from an anchor. The mesh may have moved to other contracts since (`addressesOf` in places.ts).
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 * @example
 * ```ts
 * (await addressesAt(address, provider)).registry; // => addresses.registry
 * ```
 */
export async function addressesAt(anchor: string, runner: ContractRunner): Promise<MeshAddresses> {
  let found: Awaited<ReturnType<TrustAnchor["contracts"]>>;
  try {
    found = await TrustAnchor__factory.connect(anchor, runner).contracts();
  } catch (cause) {
    if (cause instanceof LedgerError) throw cause;
    throw new LedgerError("no-mesh", `there is no trust anchor at ${anchor}`, { anchor }, cause);
  }
  const { registry, ceremony, groupKeys, fleets, revocations, rotation } = found;
  if (registry === ZeroAddress) {
    throw new LedgerError("no-mesh", `the trust anchor at ${anchor} has not accepted its genesis yet`, { anchor });
  }
  return allAddresses({ anchor, registry, ceremony, groupKeys, fleets, revocations, rotation });
}
