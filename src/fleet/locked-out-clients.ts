/**
 * Finds the EST clients that tightening would lock out: those that get their key with the certificate of an agent, or
 * with the factory certificate of a device that runs one (docs/protocol/est.md, "Tightened fleets").
 */
import { certificateReference } from "../ca/record/notes.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Account } from "../ledger/account.js";
import { permitsCsr, policyOf } from "./fleet-policy.js";
import { FleetRecord, type IssuedCertificate } from "./fleet-record.js";
import { revokedAlready } from "./revocation.js";

const NAMED_DEVICES = 20;

/**
 * Returns the indexes of the unrevoked devices that have such a client.
 * @param wallet the fleet's registrar
 * @throws the errors of `FleetRecord`
 */
export async function lockedOutClients(ledger: MeshLedger, wallet: Account, fleetId: number): Promise<number[]> {
  // Without that join method, a handshake has never authorised a key.
  if (!permitsCsr(await policyOf(ledger, fleetId))) return [];
  const [record, clients] = [new FleetRecord({ ledger, wallet, fleetId }), [] as number[]];
  try {
    for await (const { items } of record.certificates()) {
      for (const [index, certificates] of Map.groupBy(items, (one) => one.index))
        if (replacesAgentKey(certificates)) clients.push(index);
    }
  } finally {
    record.close();
  }
  const revoked = new Set(await revokedAlready(ledger, clients));
  return clients.filter((index) => !revoked.has(index));
}

/**
 * Judges only the newest certificate by EST, so that a client stops counting once it renews its own certificate. The
 * record does not show the attribute `renewal`, so a client that sends it counts too.
 * @param certificates of one device, newest last
 */
export function replacesAgentKey(certificates: readonly IssuedCertificate[]): boolean {
  // One member can mark an EST certificate as a CoAP client's.
  const newest = certificates.findLast(({ way, isUnconfirmed }) => (way === "est" || way === "coap") && !isUnconfirmed);
  if (newest === undefined) return false;
  const ofAgent = certificates.filter(({ way, notBefore }) => way === "own" && notBefore <= newest.notBefore);
  const hasAgentKey = ({ key }: IssuedCertificate): boolean => ofAgent.some((one) => one.key === key);
  if (ofAgent.length === 0 || hasAgentKey(newest)) return false;
  const { proof, reference } = newest.details ?? {};
  if (proof === "code" || proof === "manifest-key") return false;
  const renewed = certificates.find(({ serial, notBefore }) => certificateReference(serial, notBefore) === reference);
  return renewed === undefined || hasAgentKey(renewed);
}

/** Returns a sentence about the result of `lockedOutClients`. */
export function describeLockOut(fleetId: number, clients: readonly number[]): string {
  const more = clients.length > NAMED_DEVICES ? ` and ${clients.length - NAMED_DEVICES} more` : "";
  const named = `${clients.length === 1 ? "client of device" : "clients of devices"} ${clients.slice(0, NAMED_DEVICES).join(", ")}${more}`;
  return `tightening fleet ${fleetId} would lock out the EST ${named}, where a TLS handshake has replaced an agent's key`;
}

/** @param folder the options of the command that select the registrar's folder, each after a space */
export const lockOutRemedy = (fleetId: number, folder = ""): string =>
  `Let each client renew its own certificate, and replace a device that has no such client. To lock them out instead, run \`swarmkeep fleet tighten --fleet ${fleetId}${folder}\`.`;
