/** Checks that a registrar's fleets are tightened, and names what their permanent policies leave open. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { LIFETIMES } from "../../base/runtime/option-values.js";
import { shellWord } from "../../base/statements/shell.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { permitsCsr } from "../../fleet/fleet-policy.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { describeLockOut, lockOutRemedy, lockedOutClients } from "../../fleet/locked-out-clients.js";
import { type RegistrarFolder, openSharedRegistrar } from "../../fleet/registrar-folder.js";
import { tighteningsOf, untightenedRisk } from "../../fleet/tightening.js";
import type { Fleet } from "../../ledger/projection.js";
import { type Finding, limit, ok, warning } from "./finding.js";

/**
 * @param path of the registrar's folder
 * @param passphrase of that folder. Only the registrar's key reads the record that shows a fleet's EST clients
 */
export async function checkTightenedFleets(
  ledger: MeshLedger,
  account: string,
  path: string,
  passphrase?: (folder: string) => Promise<string>,
): Promise<Finding[]> {
  const own = [...(await grantsAndFleets(ledger)).fleets.values()].filter(({ registrar }) => registrar === account);
  const states = await tighteningsOf(
    ledger,
    own.map(({ fleetId }) => Number(fleetId)),
  );
  const data = ` --data ${shellWord(path)}`;
  let opening: Promise<RegistrarFolder> | undefined;

  /** @returns the clients, or why they are unknown */
  async function clientsOf(fleet: number): Promise<readonly number[] | string> {
    if (passphrase === undefined) return "no passphrase is given";
    try {
      opening ??= passphrase(path).then((secret) => openSharedRegistrar(path, secret));
      return await lockedOutClients(ledger, (await opening).wallet, fleet);
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) throw error;
      return error.message;
    }
  }

  async function tightening({ fleetId, policy }: Fleet): Promise<Finding> {
    const [fleet, joinMethods] = [Number(fleetId), Number(policy.joinMethods)];
    const isTightened = states.get(fleet);
    if (isTightened === true) return ok("fleets", `fleet ${fleet} is tightened`);
    // The check `signing` reports an outage, during which no fleet can be tightened.
    if (isTightened === undefined)
      return ok("fleets", `too few validators answer to show whether fleet ${fleet} is tightened`);
    const risk = `fleet ${fleet} is not tightened: ${untightenedRisk({ joinMethods })}`;
    const clients = permitsCsr({ joinMethods }) ? await clientsOf(fleet) : [];
    if (typeof clients === "string") {
      const remedy = `Run \`swarmkeep fleet tighten --fleet ${fleet}${data}\`, which names them before it asks.`;
      return warning("fleets", `${risk}; the EST clients that would be locked out are unknown: ${clients}`, remedy);
    }
    if (clients.length > 0)
      return warning("fleets", `${risk}; ${describeLockOut(fleet, clients)}`, lockOutRemedy(fleet, data));
    return warning("fleets", risk, `Start the daemon, which tightens it: \`swarmkeep fleet run${data}\`.`);
  }

  const findings: Finding[] = [];
  try {
    for (const fleet of own) findings.push(await tightening(fleet), ...permanentLimits(fleet));
  } finally {
    await opening?.then(
      (registrar) => registrar.close(),
      () => undefined,
    );
  }
  return findings;
}

function permanentLimits({ fleetId, policy }: Fleet): Finding[] {
  const limits = [
    permitsCsr({ joinMethods: Number(policy.joinMethods) }) &&
      "permits the join method csr, so its EST clients trust the validator that they contact",
    policy.graceSeconds < LIFETIMES.maximum &&
      `renews a certificate only for ${policy.graceSeconds} s after its expiry; later, a device enrols again or needs \`swarmkeep fleet allow-renewal\``,
  ];
  return limits.flatMap((text) => (text ? limit("fleets", `fleet ${fleetId} ${text}. That cannot be changed`) : []));
}
