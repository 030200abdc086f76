/**
 * Events of the mesh's contracts as a typed union, decoded from logs. Names and types of arguments are those of the
 * ABIs.
 */
import type { EventFragment, ParamType } from "ethers";

import type { TypedContractEvent } from "../../typechain-types/common.js";
import type { AttestationLog } from "../../typechain-types/index.js";
import { CONTRACT_NAMES, INTERFACES, type MeshAddresses, type MeshContracts } from "./contracts.js";
import { LedgerError } from "./errors.js";
import type { LedgerLog } from "./source.js";

/** Type of a decoded value: structs become plain objects by field name, arrays stay arrays. */
export type Plain<T> = T extends bigint | string | boolean
  ? T
  : T extends readonly (infer Item)[]
    ? number extends T["length"]
      ? readonly Plain<Item>[]
      : { readonly [K in Exclude<keyof T, keyof unknown[] | `${number}`>]: Plain<T[K]> }
    : { readonly [K in keyof T]: Plain<T[K]> };

/** Contracts whose events members follow. */
interface FollowedContracts extends MeshContracts {
  readonly attestations: AttestationLog;
}
type FollowedName = keyof FollowedContracts;

/** The addresses of the followed contracts. The attestation log is optional. */
export type FollowedAddresses = MeshAddresses & { readonly attestations?: string };

type Filters<C extends FollowedName> = FollowedContracts[C]["filters"];
/** Names of a contract's events; the generated types list each by its signature as well. */
type EventName<C extends FollowedName> = Exclude<keyof Filters<C>, `${string}(${string}`> & string;

export interface LedgerEventOf<C extends FollowedName, N extends EventName<C>> {
  readonly contract: C;
  readonly name: N;
  readonly args: Filters<C>[N] extends TypedContractEvent<infer _Input, infer _Tuple, infer Args> ? Plain<Args> : never;
  readonly blockNumber: number;
  readonly transactionHash: string;
  /** Position in the block. */
  readonly logIndex: number;
}

/** Discriminated by `contract` and `name`. */
export type LedgerEvent = {
  [C in FollowedName]: { [N in EventName<C>]: LedgerEventOf<C, N> }[EventName<C>];
}[FollowedName];

/** An event with a given name, of any contract. */
export type LedgerEventNamed<N extends LedgerEvent["name"]> = Extract<LedgerEvent, { name: N }>;

/**
 * Creates the decoder of a mesh's logs.
 * @returns a function that throws LedgerError `bad-log` for a log that does not match these contracts and their ABIs
 */
export function eventDecoder(addresses: FollowedAddresses): (log: LedgerLog) => LedgerEvent {
  const contractOf = new Map(
    [...CONTRACT_NAMES, "attestations" as const].flatMap((name) => {
      const address = addresses[name]?.toLowerCase();
      return address === undefined ? [] : [[address, name] as const];
    }),
  );
  return (log) => {
    const contract = contractOf.get(log.address);
    if (contract === undefined) throw badLog(log, "does not come from a contract of the mesh");
    const event = eventsOf(contract).get(log.topics[0]?.toLowerCase());
    if (event === undefined)
      throw badLog(log, log.topics.length > 0 ? `is not an event of ${contract}` : "cannot be decoded");
    let values: readonly unknown[];
    try {
      values = INTERFACES[contract].decodeEventLog(event, log.data, log.topics);
    } catch (cause) {
      throw badLog(log, "cannot be decoded", cause);
    }
    const { blockNumber, transactionHash, logIndex } = log;
    const args = plainFields(event.inputs, values);
    // `args` was decoded with the ABI from which the types were generated.
    return { contract, name: event.name, args, blockNumber, transactionHash, logIndex } as unknown as LedgerEvent;
  };
}

const EVENTS: { [C in FollowedName]?: ReadonlyMap<string | undefined, EventFragment> } = {};

/**
 * Returns a contract's events by topic hash. Cached, because ethers would rehash each event signature for every log.
 */
function eventsOf(contract: FollowedName): ReadonlyMap<string | undefined, EventFragment> {
  if (EVENTS[contract] !== undefined) return EVENTS[contract];
  const events = new Map<string, EventFragment>();
  INTERFACES[contract].forEachEvent((event) => void events.set(event.topicHash, event));
  return (EVENTS[contract] = events);
}

function badLog(log: LedgerLog, what: string, cause?: unknown): LedgerError {
  const { address, blockNumber, logIndex } = log;
  const message = `log ${logIndex} of block ${blockNumber}, by ${address}, ${what}`;
  return new LedgerError("bad-log", message, { address, blockNumber, logIndex, topic: log.topics[0] }, cause);
}

/**
 * Converts decoded values to a plain object by field name; used for errors' arguments too. A contract accepts any bytes
 * as text, for example in an endpoint; invalid UTF-8 is read as the empty text, since otherwise one member could stop
 * every reader of the ledger.
 */
export function plainFields(inputs: readonly ParamType[], values: readonly unknown[]): Record<string, unknown> {
  return Object.fromEntries(inputs.map((input, index) => [input.name, plain(input, valueAt(input, values, index))]));
}

/** ethers reports values that it could not decode only on access. */
function valueAt(input: ParamType, values: readonly unknown[], index: number): unknown {
  try {
    return values[index];
  } catch (cause) {
    if (input.baseType === "string") return "";
    throw cause;
  }
}

function plain(type: ParamType, value: unknown): unknown {
  const { arrayChildren, components } = type;
  if (arrayChildren !== null) return (value as readonly unknown[]).map((item) => plain(arrayChildren, item));
  if (components !== null) return plainFields(components, value as readonly unknown[]);
  return value;
}
