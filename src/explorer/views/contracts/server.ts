/**
 * Describes contracts from their ABIs, and calls their read functions. The node executes the calls; no transaction is
 * sent.
 */
import type { FunctionFragment, ParamType } from "ethers";

import * as v from "../../../base/encoding/schema.js";
import { readAnswer } from "../../../ledger/answers.js";
import { type AnyContractName, INTERFACES } from "../../../ledger/contracts.js";
import { LedgerError } from "../../../ledger/errors.js";
import { revertError } from "../../../ledger/reverts.js";
import { hexNumber } from "../../../ledger/source.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { argumentName } from "../../abi.js";
import { fieldsOf } from "../../decoding.js";
import { words } from "../../purposes.js";
import { type Parameter as Definition, contractName } from "../../parameters.js";
import { type Query, badParameter, notFound } from "../../query.js";
import { contractKey, solidityName } from "../../solidity-names.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { knownCode } from "../../../ledger/moves/known-code.js";
import { NEWEST_RELEASE } from "../../../ledger/release.js";
import { remarksOnMap } from "../shards/remarks.js";
import { sourcesOf } from "./sources.js";
import { expectationOf } from "./types.js";
import {
  type ComparedCode,
  type ComparedContracts,
  type ContractDetail,
  type ContractLine,
  type ContractSource,
  type Parameter,
  type ReadAnswer,
  manifest,
} from "./view.js";

const CONTENTS: Readonly<Record<AnyContractName, string>> = {
  anchor: "the root CA's key, the genesis document with all parameters, and certificates of the group keys",
  registry: "validators with stakes, endpoints and TLS keys",
  ceremony: "steps of key ceremonies, and complaints",
  groupKeys: "the group keys, and the committee in office",
  fleets: "grants, fleets with their policies, and batches of devices",
  revocations: "revoked and held devices, revocation heads and checkpoints",
  rotation: "weights of candidates, and draws of committees",
  shards: "maps of devices' key shards",
  generations: "the process for new group keys",
  recovery: "the process for lost or compromised group keys",
  measurement: "reports of members on the quality of candidates",
  reputation: "reputation of validators",
  rewards: "the reward pool, and unclaimed rewards",
  directory: "keys in custody, with their versions and custodians",
  attestations: "attestation records as hashes, and the appraisal policies of fleets",
};

const MAXIMUM_ARGUMENTS = 16;
const MAXIMUM_ARGUMENT = 4_096;
const MAXIMUM_DEPTH = 6;
/** Contracts whose code is compared at the same time. */
const PARALLEL = 4;
const MAXIMUM_ITEMS = 256;

const NAMES = Object.keys(INTERFACES) as AnyContractName[];

/** Returns the contracts that this mesh has. Some are optional, such as the key directory. */
const presentIn = ({ addresses }: ViewContext): AnyContractName[] => NAMES.filter((name) => name in addresses);

function lineOf({ database, addresses }: ViewContext, name: AnyContractName): ContractLine {
  const { events = 0 } =
    database.get<{ events: number }>("SELECT count(*) AS events FROM events WHERE contract = ?", name) ?? {};
  return {
    name,
    title: words(name),
    solidityName: solidityName(name),
    address: addresses[name] ?? "",
    about: CONTENTS[name],
    events,
  };
}

const NAME: Definition = { ...contractName("the contract"), example: () => "registry" };

function nameOf({ addresses }: ViewContext, query: Query): AnyContractName {
  const name = contractKey(query.required("name")) as AnyContractName;
  if (name in addresses) return name;
  throw notFound(`contract ${name} of this mesh`);
}

function parameter(input: ParamType, index: number): Parameter {
  // The type of a struct with the names of its fields.
  const isStruct = input.baseType === "tuple" || input.baseType === "array";
  const full = isStruct ? input.format("full") : input.type;
  const type = isStruct && input.name !== "" ? full.slice(0, -input.name.length).trim() : full;
  return { name: argumentName(input, index), type };
}

function detailOf(context: ViewContext, name: AnyContractName): ContractDetail {
  const functions: FunctionFragment[] = [];
  const [emits, errors]: [string[], string[]] = [[], []];
  const abi = INTERFACES[name];
  abi.forEachFunction((fragment) => functions.push(fragment));
  abi.forEachEvent((fragment) => emits.push(fragment.format("full").replace(/^event /, "")));
  abi.forEachError((fragment) => errors.push(fragment.format("full").replace(/^error /, "")));
  const reads = functions.filter(({ constant }) => constant);
  return {
    ...lineOf(context, name),
    reads: reads
      .map((fragment) => ({
        signature: fragment.format("sighash"),
        name: fragment.name,
        inputs: fragment.inputs.map(parameter),
        outputs: fragment.outputs.map(parameter),
      }))
      .toSorted((a, b) => a.inputs.length - b.inputs.length || a.name.localeCompare(b.name)),
    writes: functions
      .filter(({ constant }) => !constant)
      .map((fragment) => fragment.format("full").replace(/^function /, "")),
    emits,
    errors,
  };
}

/** Converts an argument from a request to its ABI type. Simple values arrive as text, lists and structs as JSON. */
function argumentOf(type: ParamType, given: unknown, name: string, depth = 0): unknown {
  if (depth > MAXIMUM_DEPTH) throw badParameter(name, "nested to fewer levels", "more");
  const { wanted, accepts } = expectationOf(type.type);
  const isComposed = type.arrayChildren !== null || type.components !== null;
  const text = typeof given === "object" || given === undefined ? JSON.stringify(given) : String(given).trim();
  if (text === undefined || !accepts(text) || (!isComposed && typeof given === "object"))
    throw badParameter(name, wanted, text);
  if (!isComposed) return type.baseType === "bool" ? text === "true" : text;
  const value = v.tryJson(v.unknown(), text);
  const children = type.arrayChildren;
  if (children !== null) {
    if (!Array.isArray(value) || value.length > MAXIMUM_ITEMS)
      throw badParameter(name, `a JSON list of at most ${MAXIMUM_ITEMS}`, JSON.stringify(value));
    return value.map((item: unknown) => argumentOf(children, item, name, depth + 1));
  }
  const fields = type.components ?? [];
  return fields.map((part, i) =>
    argumentOf(part, Array.isArray(value) ? value[i] : v.fieldsOf(value)[part.name], `${name}.${part.name}`, depth + 1),
  );
}

async function read(context: ViewContext, query: Query): Promise<ReadAnswer> {
  const { endpoint, addresses, status } = context;
  const name = nameOf(context, query);
  const { signature, args } = v.fieldsOf(query.body);
  const fragment = typeof signature === "string" ? INTERFACES[name].getFunction(signature.slice(0, 200)) : null;
  if (fragment === null || !fragment.constant)
    throw badParameter("signature", "a read function of this contract", String(signature));
  if (!Array.isArray(args) || args.length !== fragment.inputs.length || args.length > MAXIMUM_ARGUMENTS) {
    throw badParameter("args", `a list of ${fragment.inputs.length}`, JSON.stringify(args));
  }
  const long = args.find((value) => JSON.stringify(value)?.length > MAXIMUM_ARGUMENT);
  if (long !== undefined) throw badParameter("args", `at most ${MAXIMUM_ARGUMENT} characters each`, "more");
  let data: string;
  try {
    const values = fragment.inputs.map((input, i) => argumentOf(input, args[i], argumentName(input, i)));
    data = INTERFACES[name].encodeFunctionData(fragment, values);
  } catch (error) {
    if (error instanceof Error && "argument" in error) {
      throw badParameter(String(error.argument), "a value of its type", String((error as { value?: unknown }).value));
    }
    throw error;
  }
  const { block } = status();
  try {
    const answer = readAnswer(
      v.string(),
      await endpoint.send("eth_call", [{ to: addresses[name], data }, hexNumber(block)]),
      endpoint.label,
    );
    const values = fieldsOf(fragment.outputs, INTERFACES[name].decodeFunctionResult(fragment, answer));
    const isOfMap = name === "shards" && fragment.name === "mapOf";
    const [fleetId, subject, version] = isOfMap ? INTERFACES[name].decodeFunctionData(fragment, data) : [];
    const remarks = isOfMap ? remarksOnMap(context, Number(fleetId), String(subject), Number(version)) : undefined;
    return { block, values, remarks };
  } catch (error) {
    if (error instanceof LedgerError && error.code === "rpc" && error.details["data"] !== undefined) {
      throw revertError(error.details["data"] as string, `answer ${fragment.name}`, error);
    }
    throw error;
  }
}

async function compared({ endpoint, addresses }: ViewContext, name: AnyContractName): Promise<ComparedCode> {
  const codeAt = async (place: string): Promise<string> =>
    String(await endpoint.send("eth_getCode", [place, "latest"]));
  const address = addresses[name] as string;
  // Code ends with a hash over all sources and settings of the compiler, so equal code has equal sources.
  const release = (await knownCode(name, address, codeAt))?.release;
  if (release === NEWEST_RELEASE) return { isSame: true };
  return release === undefined ? { isSame: false } : { isSame: false, earlierRelease: release };
}

async function sourceOf(context: ViewContext, name: AnyContractName): Promise<ContractSource> {
  const code = await compared(context, name);
  return { address: context.addresses[name] as string, ...code, files: code.isSame ? await sourcesOf(name) : [] };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/contracts",
      about: "Contracts of the mesh with their addresses",
      answer: (context): { items: ContractLine[] } => ({
        items: presentIn(context).map((name) => lineOf(context, name)),
      }),
    },
    {
      path: "/contract-sources",
      about: "Whether the deployed code of each contract is compiled from the sources of this explorer",
      asksNode: true,
      answer: async (context): Promise<ComparedContracts> => ({
        items: await inParallel(presentIn(context), PARALLEL, async (name) => ({
          name,
          ...(await compared(context, name)),
        })),
      }),
    },
    {
      path: "/contracts/:name",
      about: "Functions, events and errors of a contract",
      missing: "the mesh has no such contract",
      parameters: { name: NAME },
      answer: (context, query): ContractDetail => detailOf(context, nameOf(context, query)),
    },
    {
      path: "/contracts/:name/source",
      about: "Sources of a contract, if the deployed code is compiled from them",
      parameters: { name: NAME },
      asksNode: true,
      answer: (context, query) => sourceOf(context, nameOf(context, query)),
    },
    {
      path: "/contracts/:name/read",
      method: "POST",
      about: "Result of a read function at the newest indexed block",
      missing: "the mesh has no such contract",
      parameters: { name: NAME },
      body: {
        about: `signature of the function, and at most ${MAXIMUM_ARGUMENTS} arguments as texts; lists and structs are JSON`,
        example: { signature: "candidateCount()", args: [] },
      },
      asksNode: true,
      answer: read,
    },
  ],
  search(context, text) {
    const wanted = text.toLowerCase().replace(/\s/g, "");
    const matches = (name: string): boolean => wanted.length > 2 && name.toLowerCase().includes(wanted);
    return presentIn(context)
      .filter((name) => matches(solidityName(name)) || matches(name))
      .map((name) => ({
        kind: "Contract",
        title: solidityName(name),
        path: `/contracts/${name}`,
      }));
  },
};
