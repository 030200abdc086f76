/**
 * Decodes logs and calls of the mesh's contracts to plain JSON with names: numbers as decimal text, bytes in
 * hexadecimal, structs by field. Untrusted texts are truncated to a displayable length; the complete bytes remain on
 * the chain.
 */
import { EventFragment, FunctionFragment, type Interface, type ParamType, type Result } from "ethers";

import { type AnyContractName, INTERFACES, type MeshAddresses } from "../ledger/contracts.js";
import { FIRST_RELEASE, type Release } from "../ledger/release.js";
import { ADOPTION_CLOSED } from "../ledger/mesh-history.js";
import type { LedgerLog } from "../ledger/source.js";
import { type CallReader, type LogReader, type Shown, callReader, logReader, argumentName } from "./abi.js";
import type { Args, Json } from "./json.js";

export interface Mention {
  /** The kind of entity that an event or call refers to: `address`, or one of the values of `REFERENCES`. */
  readonly kind: string;
  readonly key: string;
}

/** The addresses of a mesh's core contracts, and of its optional key directory and attestation log. */
export type MeshContracts = MeshAddresses & { readonly directory?: string; readonly attestations?: string };

/** A move to other contracts; without a block while it is pending. */
export interface KnownMove {
  readonly from: MeshAddresses;
  readonly to: MeshAddresses;
  readonly block?: number | undefined;
}

export interface Decoded {
  readonly contract: AnyContractName | undefined;
  /** Name of the event, function or error; undefined if the ABI does not contain it. */
  readonly name: string | undefined;
  readonly args: Args;
  readonly mentions: readonly Mention[];
}

/** Arguments of any contract that refer to an entity with its own page. */
export const REFERENCES: Readonly<Record<string, string>> = {
  ceremony: "ceremony",
  fleetId: "fleet",
  grantId: "grant",
  epoch: "epoch",
  generation: "generation",
};

/** Maximum length of texts and byte strings. */
const MAXIMUM_TEXT = 512;
const MAXIMUM_BYTES = 1_008;
const MAXIMUM_ITEMS = 256;

/**
 * Control characters, and those that change the writing direction or are invisible: they can make one text look like
 * another.
 */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Makes an untrusted text safe to display. */
export function shownText(text: string): string {
  const clean = text.slice(0, MAXIMUM_TEXT).replace(INVISIBLE, "\ufffd");
  return text.length > MAXIMUM_TEXT ? `${clean}… (${text.length} characters)` : clean;
}

/** Truncates a byte string to a displayable length. */
export function shownBytes(hex: string): string {
  const length = (hex.length - 2) / 2;
  return length > MAXIMUM_BYTES ? `${hex.slice(0, 2 + 2 * MAXIMUM_BYTES)}… (${length} bytes)` : hex;
}

/** Limits of decoded values on pages. */
export const SHOWN: Omit<Shown, "mention"> = { bytes: shownBytes, text: shownText, maximumItems: MAXIMUM_ITEMS };

export class Decoder {
  /** Current addresses of the mesh. */
  readonly addresses: MeshContracts;
  readonly #names: ReadonlyMap<string, AnyContractName>;
  readonly #releases: ReadonlyMap<string, Release>;
  /** For each contract that a move replaces, the move's block if it is known, and the contract that reports the move. */
  readonly #ends = new Map<string, { readonly block: number; readonly reporter: string }>();

  /**
   * Creates a decoder for the mesh's current, former and successor contracts.
   * @param others previous and next addresses of the mesh
   * @param releases of the contracts by their anchor; 1 if missing
   */
  constructor(
    addresses: MeshContracts,
    others: readonly MeshAddresses[] = [],
    releases: Readonly<Record<string, Release>> = {},
    moves: readonly KnownMove[] = [],
  ) {
    this.addresses = addresses;
    for (const { from, to, block = Infinity } of moves) {
      const end = { block, reporter: to.fleets.toLowerCase() };
      for (const address of Object.values(from)) this.#ends.set(address.toLowerCase(), end);
    }
    const all = [...others, addresses].flatMap((at) =>
      Object.entries(at).map(([name, address]) => ({
        key: address.toLowerCase(),
        name: name as AnyContractName,
        release: releases[at.anchor] ?? FIRST_RELEASE,
      })),
    );
    this.#names = new Map(all.map(({ key, name }) => [key, name]));
    this.#releases = new Map(all.map(({ key, release }) => [key, release]));
  }

  releaseAt(address: string): Release {
    return this.#releases.get(address.toLowerCase()) ?? FIRST_RELEASE;
  }

  /**
   * Removes the logs that former contracts emitted after their move. These contracts stay writable, but no longer
   * describe the mesh.
   * @param logs of whole blocks, in order
   */
  withoutRetired(logs: readonly LedgerLog[]): readonly LedgerLog[] {
    const reporters = new Set<string>();
    return logs.filter(({ address, topics, blockNumber }) => {
      if (topics[0] === ADOPTION_CLOSED) reporters.add(address);
      const end = this.#ends.get(address);
      return end === undefined || (blockNumber <= end.block && !reporters.has(end.reporter));
    });
  }

  /** Addresses of all current and former contracts of the mesh. */
  get contracts(): readonly string[] {
    return [...this.#names.keys()];
  }

  contractAt(address: string | null | undefined): AnyContractName | undefined {
    return this.#names.get(address?.toLowerCase() ?? "");
  }

  log(log: { address: string; topics: readonly string[]; data: string }): Decoded {
    const { topics, data } = log;
    const contract = this.contractAt(log.address);
    const event = contract && FRAGMENTS.get(contract)?.events.get(topics[0] ?? "");
    if (contract === undefined || event === undefined) return unknown(contract);
    return decoded(
      contract,
      event.fragment,
      (shown) => event.read(topics, data, shown),
      () => INTERFACES[contract].decodeEventLog(event.fragment, data, topics),
    );
  }

  call(to: string | undefined, input: string): Decoded {
    const contract = this.contractAt(to);
    const called = contract && FRAGMENTS.get(contract)?.functions.get(input.slice(0, 10));
    if (contract === undefined || called === undefined) return unknown(contract);
    return decoded(
      contract,
      called.fragment,
      (shown) => called.read(input, shown),
      () => INTERFACES[contract].decodeFunctionData(called.fragment, input),
    );
  }
}

/** Fragments of an ABI, by topic and by selector. ethers would hash the signatures of all fragments for each lookup. */
interface Fragments {
  readonly events: ReadonlyMap<string, { readonly fragment: EventFragment; readonly read: LogReader }>;
  readonly functions: ReadonlyMap<string, { readonly fragment: FunctionFragment; readonly read: CallReader }>;
}

function fragmentsOf(abi: Interface): Fragments {
  const events = abi.fragments.filter((fragment) => fragment instanceof EventFragment);
  const functions = abi.fragments.filter((fragment) => fragment instanceof FunctionFragment);
  return {
    events: new Map(events.map((fragment) => [fragment.topicHash, { fragment, read: logReader(fragment) }])),
    functions: new Map(functions.map((fragment) => [fragment.selector, { fragment, read: callReader(fragment) }])),
  };
}

const FRAGMENTS = new Map(Object.entries(INTERFACES).map(([name, abi]) => [name, fragmentsOf(abi)]));

function unknown(contract: AnyContractName | undefined): Decoded {
  return { contract, name: undefined, args: {}, mentions: [] };
}

/**
 * Decodes the arguments of an event or call, and collects the entities that they refer to.
 * @param slow fallback that decodes with ethers when `read` cannot
 */
function decoded(
  contract: AnyContractName,
  { name, inputs }: EventFragment | FunctionFragment,
  read: (shown: Shown) => Args | undefined,
  slow: () => Result,
): Decoded {
  const mentions: Mention[] = [];
  const mention: Shown["mention"] = (type, value) => addMention(mentions, type, value);
  const args = read({ ...SHOWN, mention });
  if (args !== undefined) return { contract, name, args, mentions };
  try {
    const found: Mention[] = [];
    return { contract, name, args: fieldsOf(inputs, slow(), found), mentions: found };
  } catch {
    // The selector or topic matches, but the arguments do not decode. Treat the call or event as unknown.
    return unknown(contract);
  }
}

function addMention(mentions: Mention[], { baseType, name }: ParamType, value: string): void {
  const kind = baseType === "address" ? baseType : REFERENCES[name];
  if (kind === undefined || /^0x0{40}$/.test(value)) return;
  mentions.push({ kind, key: kind === "address" ? value.toLowerCase() : value });
}

/** Decoded values by name; unnamed ones by position. */
export function fieldsOf(inputs: readonly ParamType[], values: Result, mentions: Mention[] = []): Record<string, Json> {
  return Object.fromEntries(
    inputs.map((input, index) => [argumentName(input, index), json(input, valueAt(values, index), mentions)]),
  );
}

/**
 * Returns one decoded value. ethers throws on access to a value that it could not decode; invalid UTF-8 is shown as
 * empty text.
 */
function valueAt(values: Result, index: number): unknown {
  try {
    return values[index];
  } catch {
    return "";
  }
}

function json(type: ParamType, value: unknown, mentions: Mention[]): Json {
  const { arrayChildren, components, baseType } = type;
  if (arrayChildren !== null) {
    const items = value as Result;
    const shown = Array.from({ length: Math.min(items.length, MAXIMUM_ITEMS) }, (_, i) =>
      json(arrayChildren, valueAt(items, i), mentions),
    );
    return items.length > MAXIMUM_ITEMS ? [...shown, `… (${items.length} in total)`] : shown;
  }
  if (components !== null) return fieldsOf(components, value as Result, mentions);
  if (baseType === "address") {
    const address = String(value);
    addMention(mentions, type, address);
    return address;
  }
  if (typeof value === "boolean") return value;
  if (typeof value === "bigint") {
    addMention(mentions, type, value.toString());
    return value.toString();
  }
  const text = String(value);
  return baseType.startsWith("bytes") ? shownBytes(text) : shownText(text);
}
