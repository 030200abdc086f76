/** `swarmkeep mesh next`: the state of a founding. It needs no passphrase and no lock, so it runs beside other commands. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

import type { Command } from "commander";
import { computeAddress, getAddress, isAddress } from "ethers";

import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { type DataFolder, hasDataFolder, openSharedFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText, visibleText } from "../../base/statements/text.js";
import { INITIAL_GRANT_FILE } from "../../fleet/registrar-folder.js";
import { CHAIN_FILE } from "../../chain/chain-file.js";
import { hasNode } from "../../chain/node-folder.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { MEMBER_FILE, SETTINGS_FILE, readSettings } from "../../daemon/settings.js";
import { type MeshLedger, withLedger } from "../../committee/client/ledger.js";
import { readFounders } from "../../operator/mesh/founders.js";
import {
  FOUNDING_ROLES,
  type LedgerView,
  type Participant,
  foundingSteps,
} from "../../operator/mesh/founding-steps.js";
import { isInvited } from "../../invitation/guest-folder.js";
import { parseMember } from "../../operator/mesh/genesis.js";
import { meshStatus } from "../../operator/mesh/mesh-status.js";
import { shownRole } from "../../terminal/founder-role.js";

/** How many of the newest grants are searched for the registrar's grant. */
const MOST_GRANTS = 256n;

const BEGINNING = [
  "No founding has begun in this folder. Select yours with --data.",
  "A consortium is founded with `swarmkeep mesh create --site HOST...`. For a founding by files, begin as",
  "  the founder             swarmkeep mesh init --chain NAME --seats NUMBER",
  "  a validator's operator  swarmkeep validator init --operator NAME --listen HOST:PORT --scope SCOPE",
  "  a first registrar       swarmkeep fleet init --scope SCOPE --indexes NUMBER",
].join("\n");

const BY_INVITATION = { operator: "mesh create", validator: "validator join", registrar: "fleet join" } as const;

export function registerNext(group: Command): void {
  group
    .command("next")
    .description("show which steps of a founding are done, and the next one for the owner of the data folder")
    .option("--mesh <file>", "a validator's mesh.json, once it has arrived")
    .action(action(next));
}

async function next(context: CommandContext, options: { readonly mesh?: string }): Promise<void> {
  // A context may name a mesh file that has not arrived yet.
  const given = options.mesh === context.globals.named?.mesh ? options.mesh && present(options.mesh) : options.mesh;
  const participants = [];
  for (const role of FOUNDING_ROLES) {
    const folder = await folderOf(context.dataFolder(role), role);
    if (folder === undefined) continue;
    const who = await participantOf(context, folder, role);
    if (isInvited(folder.path) && !existsSync(folder.file("mesh.json"))) {
      const text = `repeat \`swarmkeep ${BY_INVITATION[role]}\` with the same options: it continues, and shows for whom it waits`;
      participants.push({ role, folder: folder.path, account: who.account, steps: [], next: text });
      continue;
    }
    // The commands of founders and registrars use only the mesh file in their folder.
    const meshPath = (role === "validator" ? given : undefined) ?? present(folder.file("mesh.json"));
    const { steps, next: text } = foundingSteps(who, meshPath === undefined ? undefined : await viewOf(who, meshPath));
    const listed = steps.map(({ what, isDone }) => ({ what, isDone }));
    participants.push({ role, folder: folder.path, account: who.account, steps: listed, next: text });
  }
  const blocks = participants.map(({ role, folder, steps, next: text }) =>
    [
      `${shownRole(role).padEnd(12)} ${visibleText(folder)}`,
      ...steps.map(({ what, isDone }) => `  [${isDone ? "x" : " "}] ${what}`),
      `next         ${text}`,
    ].join("\n"),
  );
  context.print({ participants }, blocks.join("\n\n") || BEGINNING);
}

function present(path: string): string | undefined {
  return existsSync(path) ? path : undefined;
}

async function folderOf(path: string, role: string): Promise<DataFolder | undefined> {
  if (!(await hasDataFolder(path))) return undefined;
  return openSharedFolder(path, role).catch((error: unknown) => {
    if (error instanceof SwarmkeepError && error.code === "folder-role") return undefined;
    throw error;
  });
}

async function textOf(path: string): Promise<string | undefined> {
  const content = await readIfPresent(path, 65_536);
  return content && decodeText(content);
}

/** Reads the address that a keystore, a token's file or a link to custody states in the clear. */
export async function accountOf(folder: string): Promise<string | undefined> {
  for (const file of ["account.json", "token.json", "custody.json", "account-custody.json"]) {
    const path = join(folder, file);
    const text = await textOf(path);
    if (text === undefined) continue;
    const damaged = (): SwarmkeepError =>
      new SwarmkeepError(`${path} has invalid content`, {
        kind: "environment",
        code: "folder-damaged",
        advice: "Restore the file from a backup, or choose another data folder.",
        details: { path },
      });
    const { address, name, publicKey } = parseJsonObject(text, damaged).fields;
    const stated = typeof publicKey === "string" ? computeAddress(`0x${publicKey}`) : (address ?? name);
    if (!isAddress(stated)) throw damaged();
    return getAddress(stated);
  }
  return undefined;
}

async function participantOf(
  context: CommandContext,
  folder: DataFolder,
  role: Participant["role"],
): Promise<Participant> {
  const common = { role, folder: folder.path, account: await accountOf(folder.path), command: context.next, known: [] };
  if (role === "registrar") return { ...common, request: present(folder.file(INITIAL_GRANT_FILE)) };
  if (role === "validator") {
    const request = present(folder.file(MEMBER_FILE));
    const known = request === undefined ? [] : [parseMember((await textOf(request)) ?? "", request)];
    const stakeWei = present(folder.file(SETTINGS_FILE)) && (await readSettings(folder.path)).stakeWei;
    const hasIdleNode = hasNode(folder.path) && !existsSync(folder.file("chain", CHAIN_FILE));
    return { ...common, request, known, hasIdleNode, stake: stakeWei === undefined ? undefined : BigInt(stakeWei) };
  }
  const files = present(folder.file("to-sign")) === undefined ? [] : readdirSync(folder.file("to-sign"));
  const requests = files.filter((name) => name.endsWith(".bin")).map((name) => name.slice(0, -".bin".length));
  const unsigned = requests.find((name) => !files.includes(`${name}.sig`));
  return {
    ...common,
    known: (await readFounders(folder)).members,
    isDeploying: ["deployment.json", CHAIN_FILE].some((name) => existsSync(folder.file(name))),
    unsigned: unsigned && folder.file("to-sign", unsigned),
  };
}

async function viewOf({ role, account }: Participant, meshPath: string): Promise<LedgerView> {
  return withLedger(await readMeshFile(meshPath), async (ledger) => ({
    meshPath,
    status: await meshStatus(ledger),
    balance: account === undefined ? 0n : await ledger.endpoint.provider.getBalance(account),
    hasGrant: role === "registrar" && (await hasGrant(ledger, account)),
  }));
}

async function hasGrant({ contracts: { fleets } }: MeshLedger, account: string | undefined): Promise<boolean> {
  const count = await fleets.grantCount();
  for (let id = count; id > 0n && id > count - MOST_GRANTS; id--) {
    if ((await fleets.grantOf(id)).registrar === account) return true;
  }
  return false;
}
