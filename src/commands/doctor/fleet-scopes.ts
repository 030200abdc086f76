/** Lists the devices that pass as those of another fleet, because they or their fleet have its group. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { isGroup } from "../../base/statements/scope.js";
import { foreignGroupOf } from "../../ca/core/foreign-groups.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { overlapsOf } from "../../fleet/shared-scopes.js";
import type { Fleet } from "../../ledger/projection.js";
import { auditEntries } from "../../registrar/audit/read.js";
import { type Finding, advised } from "./finding.js";

const SHOWN = 10;

/** A fleet's scopes are permanent, so these findings are advice: a warning would fail `--strict` for ever. */
export async function checkFleetScopes(ledger: MeshLedger, account: string, path: string): Promise<Finding[]> {
  const fleets = [...(await grantsAndFleets(ledger)).fleets.values()];
  const own = fleets.filter(({ registrar }) => registrar === account);
  const findings = equalScopes(own, fleets);
  for (const fleet of own) {
    const isWider = overlapsOf(fleets, fleet.policy.scopes).some(({ scope, theirs }) => theirs.length > scope.length);
    if (isWider) findings.push(...(await foreignScopes(fleet, fleets, path)));
  }
  return findings;
}

function equalScopes(own: readonly Fleet[], fleets: readonly Fleet[]): Finding[] {
  return [...new Set(own.flatMap(({ policy }) => [...policy.scopes]).filter(isGroup))].flatMap((scope) => {
    const sharing = fleets.filter(({ policy }) => policy.scopes.includes(scope)).map(({ fleetId }) => fleetId);
    if (sharing.length === 1) return [];
    return advised(
      "fleets",
      `fleets ${listed(sharing)} share the scope ${scope}, so their devices pass as each other's`,
      "To tell them apart, verifiers have to name devices. A new fleet gets a scope of its own.",
    );
  });
}

/** Finds given scopes in the batches, and held ones in the audit record that `fleet run` collects. */
async function foreignScopes(fleet: Fleet, fleets: readonly Fleet[], path: string): Promise<Finding[]> {
  const fleetId = Number(fleet.fleetId);
  const finding = (subject: string, scope: string, advice: string): Finding[] => {
    const foreign = foreignGroupOf(scope, fleet.policy.scopes, () => fleets);
    if (foreign === undefined) return [];
    return [advised("fleets", `${subject} the scope ${scope}, in the group of fleet ${foreign.fleetId}`, advice)];
  };
  const given = (await openInventory(path)).batches.flatMap(({ name, facts: { registered, base, count, scope } }) =>
    registered?.fleetId === fleetId
      ? finding(
          `devices ${base} to ${base + count - 1} of fleet ${fleetId}, in the batch ${name}, were given`,
          scope,
          "If that is not intended, revoke them. Otherwise `swarmkeep fleet run` confirms the scope, so that they can enrol.",
        )
      : [],
  );
  const folder = { file: (...names: string[]): string => join(path, ...names) };
  if (!existsSync(folder.file("audit", "audit.sqlite"))) {
    const message = `the scopes that devices of fleet ${fleetId} hold are unknown, and may lie in another fleet's group`;
    return [...given, advised("fleets", message, "Run `swarmkeep fleet run`, which collects their certificates.")];
  }
  // An earlier scope counts too: the device can return to it, by that certificate or the members' record of it.
  const [holders, revoked] = [new Map<string, Set<number>>(), new Set<number>()];
  for await (const { type, device, scope } of auditEntries(folder, { fleet: fleetId })) {
    if (device === null) continue;
    if (type === "revocation") revoked.add(device);
    else if (type === "issuance" && scope !== null)
      holders.set(scope, (holders.get(scope) ?? new Set<number>()).add(device));
  }
  const held = [...holders].flatMap(([scope, all]) => {
    const devices = [...all.difference(revoked)];
    if (devices.length === 0) return [];
    return finding(
      `devices ${listed(devices)} of fleet ${fleetId} hold or have held`,
      scope,
      "Validators sign that scope again. If that is not intended, revoke or replace these devices.",
    );
  });
  return [...given, ...held];
}

function listed(numbers: readonly (number | bigint)[]): string {
  const more = numbers.length > SHOWN ? ` and ${numbers.length - SHOWN} more` : "";
  return numbers.slice(0, SHOWN).join(", ") + more;
}
