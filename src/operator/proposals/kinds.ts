/** Loads all proposal kinds. Each file in `kinds/` defines a kind's command, file format and approval. */
import { readdirSync } from "node:fs";

import { ProposalFields, badStatement } from "./proposal-fields.js";
import type { AnyProposalKind, Proposed } from "./proposal-kind.js";

const isKind = (value: unknown): value is AnyProposalKind => value instanceof Object && "proposed" in value;

async function loadKinds(): Promise<readonly AnyProposalKind[]> {
  const files = readdirSync(new URL("kinds", import.meta.url)).flatMap(
    (name) => /^([a-z-]+)\.[jt]s$/.exec(name)?.[1] ?? [],
  );
  const modules = await Promise.all(files.toSorted().map((name) => import(`./kinds/${name}.js`) as Promise<object>));
  return modules.flatMap((module) => Object.values(module).filter(isKind));
}

/** Sorted by file name, which is also the order of the commands in the help. */
export const PROPOSAL_KINDS = await loadKinds();

/** Returns the kind of a file. @throws SwarmkeepError `bad-statement` */
export function kindOf(text: string): AnyProposalKind {
  const file = new ProposalFields(text);
  const found = PROPOSAL_KINDS.find((kind) => kind.isOf(file));
  if (found === undefined) throw badStatement("kind", file.kind);
  return found;
}

/** Parses a file of any kind. @throws SwarmkeepError `bad-statement`, naming the field */
export function parseProposal(text: string): Proposed {
  const kind = kindOf(text);
  return kind.proposed(kind.parse(text));
}
