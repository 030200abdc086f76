/** Sets up the user's own names in the local mesh: both roots permit the names, and the registrar is granted them. */
import { ZeroAddress } from "ethers";

import { checkedNameSpace } from "../base/encoding/x509/name-spaces.js";
import { MAXIMUM_SHARED_NAMES } from "../base/encoding/x509/x509-own-names.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { isLasting } from "../base/statements/grant-term.js";
import { meshNames } from "../operator/names/mesh-names.js";
import { changeOwnNames } from "../operator/names/permitting.js";
import { grantsAndFleets } from "../fleet/grants.js";
import { covers, isGrantable, isPermitted, scopeOfNameSpace, shownSpaces } from "../ca/core/names/name-grants.js";
import { spaceWarnings } from "../ca/core/names/space-words.js";
import { isOfUsages } from "../ca/core/profiles/profile-spaces.js";
import type { Progress } from "../terminal/progress.js";
import { withSender } from "../committee/client/ledger.js";
import { MAXIMUM_SCOPES } from "../operator/proposals/kinds/grant.js";
import { type LocalMesh, patiently, untilRead } from "./local-mesh.js";
import { LOCALHOST } from "./validator-folders.js";
import { giveLocalGrant } from "./local-grant.js";

/**
 * File with the name spaces that were given as options, one per line. Only grants for these are renewed automatically;
 * others are the operators' decision.
 */
const DOMAINS_FILE = "domains.txt";

/**
 * Permits domains and ranges, and grants them to a registrar, unless an earlier start has.
 * @returns all names of the registrar, also those of earlier starts. @throws SwarmkeepError `bad-domain`
 */
export async function provideOwnNames(
  local: LocalMesh,
  registrar: string,
  domains: readonly string[],
  progress: Progress,
): Promise<readonly string[]> {
  const { ledger, operator } = local;
  const permit = [...new Set(domains.map(checkedNameSpace))];
  await keepDomains(local, permit);
  const { permitted, shared, grants } = await meshNames(ledger);
  const granted = grants.filter((grant) => grant.registrar === registrar).map(({ space }) => space);
  const missing = permit.filter((space) => !granted.some((outer) => covers(outer, space)));
  const usable = granted.filter((space) => [...permitted, ...permit].some((outer) => covers(outer, space)));
  const names = [...new Set([...usable, ...missing])];
  // Meshes created by older versions do not permit localhost yet.
  const lacksLocalhost = !shared.includes(LOCALHOST) && shared.length < MAXIMUM_SHARED_NAMES;
  if (permit.length === 0 && !lacksLocalhost) return names;
  const change = { permit, shared: lacksLocalhost ? [...shared, LOCALHOST] : undefined };
  return progress.step("own names", async () => {
    await patiently(() =>
      withSender(ledger.endpoint, operator.wallet, (sender) => changeOwnNames(ledger, operator, sender, change)),
    );
    await grantNames(local, registrar, missing);
    await untilRead(local);
    const forRegistrar = `the roots permit ${permit.join(", ")}, and the committee grants it to the registrar`;
    return { detail: permit.length > 0 ? forRegistrar : `the validators get the name ${LOCALHOST}`, value: names };
  });
}

async function keepDomains(local: LocalMesh, spaces: readonly string[]): Promise<void> {
  if (spaces.length === 0) return;
  const all = new Set([...(await keptDomains(local)), ...spaces]);
  await writeAtomically(local.workspace.folder.file(DOMAINS_FILE), `${[...all].join("\n")}\n`);
}

async function keptDomains({ workspace }: LocalMesh): Promise<string[]> {
  const content = await readIfPresent(workspace.folder.file(DOMAINS_FILE));
  return new TextDecoder()
    .decode(content)
    .split("\n")
    .filter((line) => isGrantable(line));
}

async function grantNames(local: LocalMesh, registrar: string, spaces: readonly string[]): Promise<void> {
  for (let first = 0; first < spaces.length; first += MAXIMUM_SCOPES) {
    const scopes = spaces.slice(first, first + MAXIMUM_SCOPES).map(scopeOfNameSpace);
    await giveLocalGrant(local, { registrar, scopes, indexes: 1n, candidates: 0n });
  }
}

/**
 * Gives a lasting grant for each kept name space whose newest grant belongs to this registrar and has a date.
 * @returns those names
 */
export async function renewOwnNames(local: LocalMesh, registrar: string): Promise<readonly string[]> {
  const { ledger } = local;
  const kept = await keptDomains(local);
  if (kept.length === 0) return [];
  const grants = [...(await grantsAndFleets(ledger)).grants.values()];
  const ending = kept.filter((space) => {
    // Registrars share a usage, so another one's grant of it replaces nothing. A cancelled grant may have been ours.
    const rivals = isOfUsages(space)
      ? grants.filter((one) => [registrar, ZeroAddress].includes(one.registrar))
      : grants;
    const newest = rivals.findLast(({ scopes }) => scopes.includes(scopeOfNameSpace(space)));
    return newest?.registrar === registrar && !isLasting(newest.expiry);
  });
  if (ending.length === 0) return [];
  const { permitted } = await meshNames(ledger);
  const due = ending.filter((space) => isPermitted(space, permitted));
  await grantNames(local, registrar, due);
  return due;
}

/** Grants common names and the parts of profiles to a registrar, unless an earlier start has. */
export async function provideDeviceNames(
  local: LocalMesh,
  registrar: string,
  spaces: readonly string[],
  progress: Progress,
): Promise<void> {
  if (spaces.length === 0) return;
  await keepDomains(local, spaces);
  const { grants } = await meshNames(local.ledger);
  const missing = spaces.filter((space) => !grants.some((one) => one.registrar === registrar && one.space === space));
  if (missing.length === 0) return;
  await progress.step("device names", async () => {
    await grantNames(local, registrar, missing);
    await untilRead(local);
    return { detail: `the committee grants ${shownSpaces(missing)} to the registrar`, value: undefined };
  });
  for (const warning of spaceWarnings(missing)) progress.say(`  ${warning}`);
}
