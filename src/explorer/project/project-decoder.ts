/**
 * Decodes transactions with the artifacts of a Hardhat project. A contract is recognised by its code. If its ABI lacks a
 * selector, or no artifact has its code, as with a proxy or an earlier compilation, any artifact with that selector
 * gives a guess. Artifacts are never applied to an address of the mesh.
 */
import * as v from "../../base/encoding/schema.js";
import { readAnswer } from "../../ledger/answers.js";
import { sendAll } from "../../ledger/batch.js";
import type { ChainLog, Outcome, SentTransaction } from "../chain.js";
import type { ViewContext } from "../view.js";
import type { ProjectActivity, ProjectContract, ProjectItem } from "./activity.js";
import type { ArtifactAbi, Member } from "./artifact-abi.js";
import type { Artifact } from "./artifact.js";

/** Addresses whose code one request fetches. Further ones stay undecoded. */
const MAXIMUM_ADDRESSES = 100;
/** Artifacts that are tried for one guess. */
const MAXIMUM_GUESSES = 8;
/** Length of `0x` and the four bytes that select a function or error. */
export const SELECTOR_LENGTH = 10;

/** Returns the addresses whose code `ProjectDecoder.activity` needs. */
export function addressesIn({ to }: SentTransaction, outcome: Outcome | undefined): string[] {
  return [to ?? outcome?.created ?? [], ...(outcome?.logs ?? []).map(({ address }) => address)].flat();
}

export class ProjectDecoder {
  readonly #artifacts: readonly Artifact[];
  /** Contracts outside the mesh by address, each with the artifact that has its code, if any. */
  readonly #contracts: ReadonlyMap<string, Artifact | undefined>;

  private constructor(artifacts: readonly Artifact[], contracts: ReadonlyMap<string, Artifact | undefined>) {
    this.#artifacts = artifacts;
    this.#contracts = contracts;
  }

  /**
   * Returns a decoder for some addresses. It asks the node only if the explorer has artifacts.
   * @param addresses in lower case
   */
  static async open(context: ViewContext, addresses: readonly string[]): Promise<ProjectDecoder> {
    const { decoder, endpoint } = context;
    const artifacts = (await context.artifacts?.read()) ?? [];
    if (artifacts.length === 0) return new ProjectDecoder([], new Map());
    const others = [...new Set(addresses)].filter((one) => !decoder.contractAt(one)).slice(0, MAXIMUM_ADDRESSES);
    const codes = await sendAll(
      endpoint,
      "eth_getCode",
      others.map((address) => [address, "latest"]),
    );
    const contracts = others.flatMap((address, i) => {
      const code = readAnswer(v.string(), codes[i], endpoint.label).toLowerCase();
      return code === "0x" ? [] : [[address, artifacts.find(({ deployedCode }) => deployedCode.equals(code))] as const];
    });
    return new ProjectDecoder(artifacts, new Map(contracts));
  }

  contractAt(address: string): ProjectContract | undefined {
    return this.#contracts.get(address)?.contract;
  }

  /**
   * Returns undefined if the artifacts explain nothing of the transaction.
   * @param outcome undefined while the transaction is pending
   */
  activity({ to, input }: SentTransaction, outcome: Outcome | undefined): ProjectActivity | undefined {
    const created = outcome?.ok === true ? outcome.created : undefined;
    const address = to ?? created;
    // A deployment that is pending or has failed has left no code, but its input begins with the creation code.
    const artifact =
      address === undefined
        ? this.#artifacts.find(({ creationCode }) => creationCode.begins(input))
        : this.#contracts.get(address);
    const selector = input.slice(0, SELECTOR_LENGTH);
    const call =
      to === undefined ? creationOf(artifact, input) : this.#item(to, (abi) => abi.functions.get(selector), input);
    const events = (outcome?.logs ?? []).flatMap((log, place) => {
      const event = this.#item<ChainLog>(log.address, (abi) => abi.events.get(log.topics[0] ?? ""), log);
      return event === undefined ? [] : { ...event, place };
    });
    if (artifact === undefined && call === undefined && events.length === 0) return undefined;
    const failed = outcome?.ok === false;
    return { contract: artifact?.contract ?? null, call: call ?? null, events, created: created ?? null, failed };
  }

  /** Decodes the data with which a transaction has reverted. */
  error({ to, input }: Pick<SentTransaction, "to" | "input">, data: string): ProjectItem | undefined {
    const find = (abi: ArtifactAbi): Member<string> | undefined => abi.errors.get(data.slice(0, SELECTOR_LENGTH));
    if (to !== undefined) return this.#item(to, find, data);
    return this.#itemOf(
      this.#artifacts.find(({ creationCode }) => creationCode.begins(input)),
      find,
      data,
    );
  }

  #item<Data>(address: string, find: Find<Data>, data: Data): ProjectItem | undefined {
    return this.#contracts.has(address) ? this.#itemOf(this.#contracts.get(address), find, data) : undefined;
  }

  #itemOf<Data>(own: Artifact | undefined, find: Find<Data>, data: Data): ProjectItem | undefined {
    const member = own && find(own.abi);
    if (own && member)
      return { name: member.name, args: member.read(data) ?? null, contract: own.contract, match: "code" };
    for (const { abi, contract } of this.#artifacts.filter((one) => find(one.abi)).slice(0, MAXIMUM_GUESSES)) {
      const guessed = find(abi);
      const args = guessed?.read(data);
      if (guessed && args) return { name: guessed.name, args, contract, match: "selector" };
    }
    return undefined;
  }
}

type Find<Data> = (abi: ArtifactAbi) => Member<Data> | undefined;

function creationOf(artifact: Artifact | undefined, input: string): ProjectItem | undefined {
  if (artifact?.creationCode.begins(input) !== true) return undefined;
  const { abi, contract, creationCode } = artifact;
  const args = abi.creation.read(input.slice(creationCode.length)) ?? null;
  return { name: abi.creation.name, args, contract, match: "code" };
}
