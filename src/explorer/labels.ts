/** Names that an operator gives to validators, tenants and fleets, from a file. They are not on the ledger. */
import { dirname } from "node:path";

import { readLimited } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { parseJsonObject } from "../base/statements/json.js";
import { decodeText, visibleText } from "../base/statements/text.js";
import { foundingMembers } from "../operator/mesh/founders.js";
import { parseMember, operatorOf } from "../operator/mesh/genesis.js";
import type { Database } from "./database.js";
import { readMeta, writeMeta } from "./schema.js";

/** Names by account in lower case, by "fleet 3", or for a registrar's data by "device 512". */
export type Labels = ReadonlyMap<string, string>;

const MAXIMUM_BYTES = 2 << 20;
const MAXIMUM_LABELS = 10_000;
const MAXIMUM_LENGTH = 60;
const KEY = /^(0x[0-9a-f]{40}|fleet [0-9]{1,15})$/;
/** Control, invisible and bidirectional formatting characters, which are also filtered from on-chain text. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

/**
 * Reads and validates the file of labels.
 * @throws SwarmkeepError `labels-invalid` with the line and the value, and those of files
 */
export async function readLabels(path: string): Promise<Labels> {
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path} is not a valid file of labels: ${problem}`, {
      kind: "environment",
      code: "labels-invalid",
      advice:
        'Write one object with a name for each address or fleet: {"0x...": "Harbour gateway", "fleet 3": "Lamps"}.',
      details: { path },
    });
  const { fields, lineOf } = parseJsonObject(decodeText(await readLimited(path, MAXIMUM_BYTES)), refuse);
  const entries = Object.entries(fields);
  if (entries.length > MAXIMUM_LABELS) throw refuse(`it has ${entries.length} labels, more than ${MAXIMUM_LABELS}`);
  return new Map(
    entries.map(([name, value]) => {
      const key = name.trim().toLowerCase();
      const shown = JSON.stringify(name.slice(0, 80));
      if (!KEY.test(key)) throw refuse(`${lineOf(name)}${shown} is neither an address nor "fleet" with a number`);
      const label = typeof value === "string" ? value.trim() : "";
      if (label === "" || label.length > MAXIMUM_LENGTH || INVISIBLE.test(label))
        throw refuse(
          `${lineOf(name)}the label of ${shown} must be a text of 1 to ${MAXIMUM_LENGTH} visible characters`,
        );
      return [key, label];
    }),
  );
}

/** Returns operator names by validator account, from the members' files. The ledger has only the hash of each name. */
export async function operatorLabels(meshFile: string | undefined, memberFiles: readonly string[]): Promise<Labels> {
  const members = meshFile === undefined ? [] : [...(await foundingMembers(dirname(meshFile)))];
  for (const path of memberFiles) members.push(parseMember(decodeText(await readLimited(path, MAXIMUM_BYTES)), path));
  return new Map(
    members.flatMap(({ account, name }) => (name ? [[account.toLowerCase(), asLabel(name)] as const] : [])),
  );
}

/** Makes a name safe and short enough for a label. */
export function asLabel(name: string): string {
  const characters = [...visibleText(name)];
  return characters.length > MAXIMUM_LENGTH
    ? `${characters.slice(0, MAXIMUM_LENGTH - 1).join("")}…`
    : characters.join("");
}

/**
 * Labels validators with the reported names whose hashes the ledger has for them. The index keeps these names, since
 * they are needed most while their validators do not answer.
 */
export function learnOperators(
  labels: Map<string, string>,
  database: Database,
  validators: readonly { readonly account: string; readonly operator: string }[],
  reported: readonly string[],
): void {
  const unnamed = validators.filter(({ account }) => !labels.has(account));
  if (unnamed.length === 0 || labels.size >= MAXIMUM_LABELS) return;
  const byHash = new Map(reported.map((name) => [operatorOf(name), name]));
  for (const { account, operator } of unnamed) {
    const name = byHash.get(operator) ?? readMeta(database, `operator ${operator}`);
    if (name === undefined) continue;
    writeMeta(database, `operator ${operator}`, name);
    labels.set(account, asLabel(name));
  }
}

/** Addresses and fleets whose label contains `text`, at most `limit`. */
export function labelled(labels: Labels, text: string, limit: number): readonly (readonly [string, string])[] {
  const wanted = text.toLowerCase();
  return [...labels].filter(([, label]) => label.toLowerCase().includes(wanted)).slice(0, limit);
}
