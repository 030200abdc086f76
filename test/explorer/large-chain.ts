/**
 * A chain of any length, generated while it is read: validators register, fleets grow, devices are revoked, and most
 * blocks are empty. Its logs are encoded with the contracts' ABIs.
 */
import { createHash } from "node:crypto";

import { type ParamType, ZeroAddress, getBytes, toBeHex, zeroPadValue } from "ethers";

import { encodeHolders } from "../../src/shards/core/shard-map.js";
import type { ChainBlock, Receipt } from "../../src/explorer/chain.js";
import type { IndexerOptions } from "../../src/explorer/indexer.js";
import { type ContractName, INTERFACES, type MeshAddresses, CONTRACT_NAMES } from "../../src/ledger/contracts.js";
import type { LedgerLog } from "../../src/ledger/source.js";
import { type EventEncoder, eventEncoder } from "./quick-logs.js";

export interface Sizes {
  readonly blocks: number;
  readonly validators: number;
  readonly devices: number;
  /** Epochs with a draw, a key ceremony and a measurement, in the last blocks. */
  readonly epochs?: number;
}

const BLOCKS_OF_EPOCH = 20;
const BATCH = 1024;
const FLEET_BATCHES = 64;
/** Number of validators that register in one block. */
const TOGETHER = 50;

export const ADDRESSES = Object.fromEntries(
  CONTRACT_NAMES.map((name, i) => [name, zeroPadValue(toBeHex(0xc0 + i), 20)]),
) as unknown as MeshAddresses;
export const REGISTRAR = zeroPadValue("0xfe", 20);

export const accountOf = (number: number): string => `0x${(0x10_0000 + number).toString(16).padStart(40, "0")}`;
const hash = (text: string): string => `0x${createHash("sha256").update(text).digest("hex")}`;
const point = [1n, 2n, 3n, 4n];

const HOLDERS = encodeHolders(
  Array.from({ length: 7 }, (_, i) => ({ tlsPin: getBytes(hash(`tls ${i}`)), endpoint: `v${i}.example:8443` })),
);

function filled({ baseType, components, arrayChildren, type }: ParamType, value: unknown): unknown {
  if (baseType === "tuple")
    return (components ?? []).map((part) => filled(part, (value as Record<string, unknown> | undefined)?.[part.name]));
  if (value !== undefined) return value;
  if (arrayChildren !== null) return [];
  if (type === "address") return ZeroAddress;
  if (type === "bool") return false;
  if (type === "string") return "";
  if (type.startsWith("bytes")) return `0x${"00".repeat(Number(type.slice(5) || 0))}`;
  return 0;
}

/** Arguments in the order of an ABI; omitted ones are zero. */
export function valuesOf(inputs: readonly ParamType[], values: Readonly<Record<string, unknown>> = {}): unknown[] {
  return inputs.map((input) => filled(input, values[input.name]));
}

const encoders: Record<string, EventEncoder> = {};
const encoderOf = (contract: ContractName, event: string): EventEncoder =>
  (encoders[`${contract} ${event}`] ??= eventEncoder(INTERFACES[contract], event));

interface Emitted {
  readonly contract: ContractName;
  readonly event: string;
  readonly values: readonly unknown[];
}

/** Arguments by name; omitted ones are zero. */
type Named = readonly [contract: ContractName, event: string, values: Readonly<Record<string, unknown>>];

/** Number of candidates whose weights change in an epoch. */
const REWEIGHED = 10;
const SEATS = 7;

/** The events of an epoch in one block: the committee changes every time. */
function epochEvents(epoch: number, { validators }: Sizes, time: number): Named[] {
  const accounts = Array.from({ length: SEATS }, (_, i) => accountOf((epoch * SEATS + i) % validators));
  const seats = accounts.map((_, i) => i + 1);
  const attempt = { ceremony: epoch, attempt: 1, deadline: time + 60 };
  const all = 2 ** (SEATS + 1) - 2;
  const changed = epoch === 1 ? validators : REWEIGHED;
  const weights = Array.from({ length: changed }, (_, i): Named => {
    const rank = (epoch * 31 + i) % validators;
    return ["rotation", "WeightChanged", { rank, account: accountOf(rank), weight: 100 + (epoch % 9) }];
  });
  const office = { generation: 1, epoch, ceremony: epoch, committee: accounts };
  const sample = { epoch, first: (epoch * 64) % Math.max(1, validators - 64), sampled: 64 };
  return [
    ...weights,
    ["rotation", "Frozen", { epoch, seats: SEATS, candidates: validators }],
    ["rotation", "BeaconPosted", { epoch, beacon: hash(`beacon ${epoch}`) }],
    ["ceremony", "CeremonyStarted", { ...attempt, kind: epoch === 1 ? 0 : 1, seats: SEATS, threshold: 5 }],
    ["ceremony", "Invited", { ...attempt, accounts }],
    ...accounts.map((account): Named => ["ceremony", "Accepted", { ...attempt, account }]),
    ["ceremony", "Seated", { ...attempt, accounts }],
    ...seats.map((dealer): Named => ["ceremony", "Dealt", { ...attempt, dealer }]),
    ["ceremony", "Dealings", { ...attempt, dealt: all }],
    ...seats.map((receiver): Named => ["ceremony", "Acknowledged", { ...attempt, receiver }]),
    ["ceremony", "Closed", { ...attempt, counted: all }],
    ["ceremony", "Activated", { ...attempt, epoch, generation: 1 }],
    ["groupKeys", "OfficeTaken", office],
    ["measurement", "RoundOpened", sample],
    ["measurement", "RoundSettled", { epoch, isMeasured: true, qualities: BigInt(hash(`${epoch}`)) }],
    ...accounts.map((account): Named => ["reputation", "Credited", { account, epoch, score: epoch % 16 }]),
  ];
}

/** Returns the events of a block. */
function emittedIn(number: number, sizes: Sizes): Emitted[] {
  const { blocks, validators, devices, epochs = 0 } = sizes;
  const list: Emitted[] = [];
  const emit = (contract: ContractName, event: string, ...values: unknown[]): void => {
    list.push({ contract, event, values });
  };
  const registering = Math.ceil(validators / TOGETHER);
  const batches = Math.ceil(devices / BATCH);
  if (number === 1) emit("fleets", "GrantGiven", 1n, REGISTRAR, ["grp:city"], BigInt(2 * devices), 0n, 4_000_000_000n);
  if (number >= 2 && number < 2 + registering) {
    for (let i = (number - 2) * TOGETHER; i < Math.min(validators, (number - 1) * TOGETHER); i++) {
      emit("registry", "ValidatorAdmitted", accountOf(i), hash(`operator ${i}`));
      emit(
        "registry",
        "ValidatorRegistered",
        accountOf(i),
        point,
        hash(`tls ${i}`),
        `v${i}.example:8443`,
        "grp:city",
        10n ** 18n,
      );
    }
  }
  const batch = number - 2 - registering;
  if (batch >= 0 && batch < batches) {
    const fleet = BigInt(1 + Math.floor(batch / FLEET_BATCHES));
    const policy = { scopes: ["grp:city"], maximumLifetime: 3600n, quota: 4n, joinMethods: 1n, graceSeconds: 60n };
    if (batch % FLEET_BATCHES === 0) emit("fleets", "FleetRegistered", fleet, 1n, policy);
    emit(
      "fleets",
      "BatchAppended",
      fleet,
      BigInt(batch % FLEET_BATCHES),
      hash(`batch ${batch}`),
      BigInt(batch * BATCH),
      BigInt(BATCH),
    );
  }
  // Once all devices exist, one is revoked in every 25th block.
  if (batch >= batches && number % 25 === 0) {
    const device = (number * 7919) % devices;
    const entries = `0x${Math.floor(device / 256)
      .toString(16)
      .padStart(8, "0")}${(1n << BigInt(device % 256)).toString(16).padStart(64, "0")}`;
    emit("revocations", "Revoked", hash(`revocation ${number}`), 1n, entries);
  }
  // Some devices get an individual shard map.
  if (batch >= batches && number % 40 === 0) {
    const from = BigInt(timeOf(number));
    const terms = { version: 1n, scheme: 2n, threshold: 3n, shards: 5n, replicas: 3n, rotationSeconds: 50_000n };
    const term = { validFrom: from, validUntil: from + 60_000n, graceSeconds: 600n, root: hash(`map ${number}`) };
    emit("shards", "MapRotated", 1n, BigInt(1 + number / 40), { ...terms, ...term }, HOLDERS);
  }
  const epoch = epochs - (blocks - number) / BLOCKS_OF_EPOCH;
  if (epochs > 0 && Number.isInteger(epoch) && epoch > 0) {
    for (const [contract, event, values] of epochEvents(epoch, sizes, timeOf(number))) {
      emit(contract, event, ...valuesOf(encoderOf(contract, event).inputs, values));
    }
  } else if (epoch > 0 && number % 10 === 0) {
    const head = { number, issued: timeOf(number), expires: timeOf(number) + 600, words: 4 };
    emit("revocations", "HeadPosted", ...valuesOf(encoderOf("revocations", "HeadPosted").inputs, { number, head }));
  }
  if (number === blocks) emit("registry", "Slashed", accountOf(0), 1n, 10n ** 17n, 9n * 10n ** 17n);
  return list;
}

const timeOf = (number: number): number => 1_700_000_000 + 12 * number;

export function largeChain(sizes: Sizes): IndexerOptions["chain"] {
  const hashOf = (number: number): string => hash(`block ${number}`);
  const block = (number: number): ChainBlock => ({
    number,
    hash: hashOf(number),
    parent: hashOf(number - 1),
    time: timeOf(number),
    gasUsed: 21_000,
    gasLimit: 30_000_000,
    transactions:
      emittedIn(number, sizes).length === 0
        ? []
        : [
            {
              hash: hash(`transaction ${number}`),
              position: 0,
              from: REGISTRAR,
              to: REGISTRAR,
              input: "0x",
              value: 0n,
            },
          ],
  });
  return {
    head: async () => sizes.blocks,
    hashOf: async (number) => hashOf(number),
    blocks: async (from, to) => Array.from({ length: to - from + 1 }, (_, i) => block(from + i)),
    receipts: async (hashes) =>
      hashes.map((): Receipt => ({ ok: true, gasUsed: 100_000, gasPrice: 10n ** 9n, created: undefined })),
    logs: async (_addresses, from, to) => {
      const logs: LedgerLog[] = [];
      for (let number = from; number <= to; number++) {
        for (const [logIndex, { contract, event, values }] of emittedIn(number, sizes).entries()) {
          const { topics, data } = encoderOf(contract, event).encode(values);
          logs.push({
            address: ADDRESSES[contract].toLowerCase(),
            topics,
            data,
            blockNumber: number,
            blockHash: hashOf(number),
            transactionHash: hash(`transaction ${number}`),
            logIndex,
          });
        }
      }
      return logs;
    },
  };
}
