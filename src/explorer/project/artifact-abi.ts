/**
 * Checks the ABI of an artifact, and decodes with it. Only the readers of `abi.ts` are used, whose work is linear in the
 * length of the data. With nested lists, ethers would expand crafted data a thousandfold.
 */
import { ConstructorFragment, ErrorFragment, EventFragment, FunctionFragment } from "ethers";

import * as v from "../../base/encoding/schema.js";
import { type Shown, callReader, logReader } from "../abi.js";
import type { ChainLog } from "../chain.js";
import { SHOWN } from "../decoding.js";
import type { Args } from "../json.js";

const MAXIMUM_ENTRIES = 1_000;
const MAXIMUM_PARAMETERS = 64;
/** Levels of structs, and dimensions of one list. */
const MAXIMUM_DEPTH = 8;

/** Names become keys of objects, which `__proto__` cannot be. */
const NAME = /^(?!__proto__$)[A-Za-z_$][\w$]{0,127}$/;
export const IDENTIFIER = v.text("a Solidity name of at most 128 characters", NAME);

/** Libraries also name enums and contracts as types. No list is empty, so that each item takes up data. */
const TYPE = new RegExp(String.raw`^([A-Za-z_$][\w$.]{0,255})(\[([1-9]\d{0,8})?\]){0,${MAXIMUM_DEPTH}}$`);
const WIDTHS = Array.from({ length: 32 }, (_, i) => i + 1);
const SIZED = new Set(WIDTHS.flatMap((bytes) => [`bytes${bytes}`, `int${8 * bytes}`, `uint${8 * bytes}`]));

function isType(text: string): boolean {
  const base = TYPE.exec(text)?.[1];
  return base !== undefined && (SIZED.has(base) || !/^(bytes|u?int)\d+$/.test(base));
}

interface Parameter {
  readonly name: string;
  readonly type: string;
  readonly indexed?: boolean | undefined;
  readonly components?: Parameter[] | undefined;
}

function parameters(depth: number): v.Schema<Parameter[]> {
  if (depth > MAXIMUM_DEPTH)
    return v.custom<Parameter[]>(() => false, `left out: structs have at most ${MAXIMUM_DEPTH} levels`);
  const parameter: v.Schema<Parameter> = v.object({
    name: v.text("empty, or a Solidity name of at most 128 characters", (name) => name === "" || NAME.test(name)),
    type: v.text("a Solidity type", isType),
    indexed: v.optional(v.boolean()),
    components: v.optional(parameters(depth + 1)),
  });
  const hasFields = ({ type, components = [] }: Parameter): boolean =>
    !/^tuple(\[|$)/.test(type) || components.length > 0;
  return v.list(v.pipe(parameter, v.check<Parameter, string>(hasFields, "a struct with fields")), MAXIMUM_PARAMETERS);
}

const ENTRY = v.object({
  type: v.string(),
  name: v.optional(IDENTIFIER),
  inputs: v.optional(parameters(0)),
  anonymous: v.optional(v.boolean()),
});
export const ABI = v.list(ENTRY, MAXIMUM_ENTRIES);

/** A function, error or constructor, which reads hexadecimal data with a selector; or an event, which reads a log. */
export interface Member<Data> {
  readonly name: string;
  /** Returns undefined unless the data has the regular encoding of the member's arguments. */
  read(data: Data): Args | undefined;
}

export interface ArtifactAbi {
  /** By selector. */
  readonly functions: ReadonlyMap<string, Member<string>>;
  readonly errors: ReadonlyMap<string, Member<string>>;
  /** By first topic. */
  readonly events: ReadonlyMap<string, Member<ChainLog>>;
  /** Reads the digits that follow the creation code. */
  readonly creation: Member<string>;
}

const UNLINKED: Shown = { ...SHOWN, mention: () => undefined };
/** Stands for the selector, which the arguments of a constructor lack. */
const NO_SELECTOR = "0x00000000";

/** @throws Error of ethers for an entry that is not valid, such as a function without a name */
export function abiOf(entries: v.InferOutput<typeof ABI>): ArtifactAbi {
  const ofType = (type: string) => entries.filter((entry) => entry.type === type);
  const bySelector = (fragments: readonly (FunctionFragment | ErrorFragment)[]) =>
    new Map(
      fragments.map((fragment) => [
        fragment.selector,
        { name: fragment.name, read: (data: string) => callReader(fragment)(data, UNLINKED) },
      ]),
    );
  const events = ofType("event").filter(({ anonymous }) => anonymous !== true);
  const creation = ConstructorFragment.from(ofType("constructor")[0] ?? { type: "constructor" });
  return {
    functions: bySelector(ofType("function").map((entry) => FunctionFragment.from(entry))),
    errors: bySelector(ofType("error").map((entry) => ErrorFragment.from(entry))),
    events: new Map(events.map((entry) => [EventFragment.from(entry).topicHash, eventOf(entry)])),
    creation: { name: "constructor", read: (digits) => callReader(creation)(NO_SELECTOR + digits, UNLINKED) },
  };
}

function eventOf(entry: v.InferOutput<typeof ENTRY>): Member<ChainLog> {
  const inputs = (entry.inputs ?? []).map((input, i): Parameter => {
    const name = input.name || `value${i + 1}`;
    // A topic has only the hash of a text, list or struct.
    const isHashed = input.indexed === true && /^(string|bytes|tuple)$|\]$/.test(input.type);
    return isHashed ? { name: `${name}Hash`, type: "bytes32", indexed: true } : { ...input, name };
  });
  const fragment = EventFragment.from({ ...entry, inputs });
  return { name: fragment.name, read: ({ topics, data }) => logReader(fragment)(topics, data, UNLINKED) };
}
