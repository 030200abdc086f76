/** The answers of all views of a place and its companions, for samples of their arguments. */
import { type FunctionFragment, type Interface, ZeroHash, id } from "ethers";

import { NO_SIGNATURE } from "../mesh.js";
import { BATCH, DEVICES, SCOPE } from "./moves/registrar.js";
import { ABIS, type Part, type Place, addressOf } from "./place.js";
import type { World } from "./world.js";

/** Returns values for the arguments of views, by the name of the argument. */
async function samplesAt(world: World, place: Place): Promise<Record<string, readonly unknown[]>> {
  const candidates = await place.registry.candidates();
  const accounts = [...new Set([...candidates, ...world.adversary.validators])];
  const ranks = candidates.map((_, rank) => rank);
  const epoch = await place.groupKeys.epoch();
  const subjects = [0n, ...DEVICES.map((index) => index + 1n)];
  return {
    account: accounts,
    accounts: [world.accounts],
    operator: accounts.map((account) => id(account)),
    rank: ranks,
    position: ranks,
    positions: [ranks],
    seat: [1],
    ceremony: [await place.ceremony.current()],
    epoch: [epoch - 1n, epoch],
    done: [0],
    generation: [1, 2, 3, 4],
    number: [1, 2],
    from: [0],
    first: [0],
    count: [32],
    fleetId: [1],
    grantId: [1, 2, 3],
    batch: [0, BATCH],
    index: DEVICES,
    word: [0, 1, 2],
    subject: subjects,
    version: [1, 2, 3],
    scopeHash: [id(SCOPE)],
    time: [world.chain.now],
    signature: [NO_SIGNATURE],
    sessionKey: [world.honest.sender],
    presentation: ["0x"],
    ...Object.fromEntries(
      ["digest", "item", "customer", "equivocation", "tlsPin", "policy", "challenge"].map((name) => [name, [ZeroHash]]),
    ),
  };
}

function argumentsOf({ name, inputs }: FunctionFragment, samples: Record<string, readonly unknown[]>): unknown[][] {
  let lists: unknown[][] = [[]];
  for (const input of inputs) {
    const values = samples[input.name];
    if (values === undefined) throw new Error(`there is no sample for the argument ${input.name} of the view ${name}`);
    const fitting = values.filter((value) => input.name !== "batch" || input.isTuple() === (value === BATCH));
    lists = lists.flatMap((list) => fitting.map((value) => [...list, value]));
  }
  return lists;
}

export interface Question {
  readonly name: string;
  readonly to: string;
  readonly data: string;
}

export async function questionsAt(world: World, place: Place): Promise<Question[]> {
  const samples = await samplesAt(world, place);
  const questions: Question[] = [];
  for (const [part, abi] of Object.entries<Interface>(ABIS)) {
    abi.forEachFunction((view) => {
      if (!view.constant) return;
      for (const values of argumentsOf(view, samples)) {
        const name = `${part}.${view.name}(${values.map(String).join(", ")})`;
        questions.push({ name, to: addressOf(place[part as Part]), data: abi.encodeFunctionData(view, values) });
      }
    });
  }
  return questions;
}

export async function answersTo({ chain }: World, questions: readonly Question[]): Promise<string[]> {
  const answers = [];
  for (const { to, data } of questions) answers.push(await chain.ask(to, data));
  return answers;
}
