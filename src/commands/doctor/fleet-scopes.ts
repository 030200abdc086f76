/** Lists the devices that pass as those of another fleet, because they or their fleet have its group. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { isGroup } from "../../base/statements/scope.js";
import { foreignGroupOf } from "../../ca/core/foreign-groups.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { type IsRevoked, readRevoked } from "../../fleet/revocation.js";
import { isAbandoned, overlapsOf } from "../../fleet/shared-scopes.js";
import type { Fleet } from "../../ledger/projection.js";
import { auditEntries } from "../../registrar/audit/read.js";
import { type Finding, limit, warning } from "./finding.js";

const SHOWN = 10;

export async function checkFleetScopes(ledger: MeshLedger, account: string, path: string): Promise<Finding[]> {
  const isRevoked = await readRevoked(ledger);
  const fleets = [...(await grantsAndFleets(ledger)).fleets.values()].filter(
    (one) => !isAbandoned(one, account, isRevoked),
  );
  const own = fleets.filter(({ registrar }) => registrar === account);
  const findings = equalScopes(own, fleets);
  for (const fleet of own) {
    const isWider = overlapsOf(fleets, fleet.policy.scopes).some(({ scope, theirs }) => theirs.length > scope.length);
    if (isWider) findings.push(...(await foreignScopes(fleet, fleets, path, isRevoked)));
  }
  return findings;
}

function equalScopes(own: readonly Fleet[], fleets: readonly Fleet[]): Finding[] {
  return [...new Set(own.flatMap(({ policy }) => [...policy.scopes]).filter(isGroup))].flatMap((scope) => {
    const sharing = fleets.filter(({ policy }) => policy.scopes.includes(scope)).map(({ fleetId }) => fleetId);
    if (sharing.length === 1) return [];
    return limit(
      "fleets",
      `fleets ${listed(sharing)} share the scope ${scope}, which cannot be changed: their devices pass as each other's, unless verifiers name devices`,
    );
  });
}

/** Finds given scopes in the batches, and held ones in the audit record that `fleet run` collects. */
async function foreignScopes(
  fleet: Fleet,
  fleets: readonly Fleet[],
  path: string,
  isRevoked: IsRevoked,
): Promise<Finding[]> {
  const fleetId = Number(fleet.fleetId);
  const inForeignGroup = (scope: string): string | undefined => {
    const foreign = foreignGroupOf(scope, fleet.policy.scopes, () => fleets);
    return foreign && `the scope ${scope}, in the group of fleet ${foreign.fleetId}`;
  };
  const { batches } = await openInventory(path, [fleetId]);
  const given = batches.flatMap(({ name, facts: { base, count, scope } }) => {
    const foreign = inForeignGroup(scope);
    if (foreign === undefined) return [];
    const devices = `devices ${base} to ${base + count - 1} of fleet ${fleetId}, in the batch ${name},`;
    return limit("fleets", `${devices} were given ${foreign}; a batch's scope cannot be changed`);
  });
  const folder = { file: (...names: string[]): string => join(path, ...names) };
  if (!existsSync(folder.file("audit", "audit.sqlite"))) {
    const message = `the scopes that devices of fleet ${fleetId} hold are unknown, and may lie in another fleet's group`;
    return [...given, warning("fleets", message, "Run `swarmkeep fleet run`, which collects their certificates.")];
  }
  // An earlier scope counts too: the device can return to it, by that certificate or the members' record of it.
  const holders = new Map<string, Set<number>>();
  for await (const { type, device, scope } of auditEntries(folder, { fleet: fleetId })) {
    if (type === "issuance" && device !== null && scope !== null)
      holders.set(scope, (holders.get(scope) ?? new Set<number>()).add(device));
  }
  const held = [...holders].flatMap(([scope, all]) => {
    const foreign = inForeignGroup(scope);
    if (foreign === undefined) return [];
    const ofScope = batches.filter(({ facts }) => facts.scope === scope);
    const isGiven = (index: number): boolean =>
      ofScope.some(({ facts: { base, count } }) => base <= index && index < base + count);
    const devices = [...all].filter((index) => !isRevoked(index) && !isGiven(index));
    if (devices.length === 0) return [];
    const named = devices.slice(0, SHOWN).map((index) => `index:${index}`);
    const more = devices.length > SHOWN ? " `doctor` then names the next ones." : "";
    return warning(
      "fleets",
      `devices ${listed(devices)} of fleet ${fleetId} hold or have held ${foreign}, which validators sign again`,
      `Run \`swarmkeep revoke --device ${named.join(" ")}\`, or replace these devices.${more}`,
    );
  });
  return [...given, ...held];
}

function listed(numbers: readonly (number | bigint)[]): string {
  const more = numbers.length > SHOWN ? ` and ${numbers.length - SHOWN} more` : "";
  return numbers.slice(0, SHOWN).join(", ") + more;
}
