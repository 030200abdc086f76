/** Looks up in the validators' record whether a device has enrolled. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { BatchFolder } from "../fleet/batch-folder.js";
import { whileTransient } from "../fleet/deliveries.js";
import { FleetRecord, type IssuedCertificate } from "../fleet/fleet-record.js";
import type { Connection } from "./connections.js";
import type { RegistrarSession } from "./session.js";

/**
 * Returns the certificates of a device that validators retain, also those that are not confirmed, since a thief's
 * signers may hide one.
 * @throws SwarmkeepError `record-unavailable`, `not-registrar`, `no-committee`
 */
export async function recordedCertificates(
  { registrar: { wallet } }: RegistrarSession,
  { ledger }: Pick<Connection, "ledger">,
  fleetId: number,
  index: number,
): Promise<readonly IssuedCertificate[]> {
  const record = new FleetRecord({ ledger, wallet, fleetId });
  try {
    return (await record.certificatesOf(index)).items;
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    // The device's batch is not final yet.
    if (error.code === "not-of-fleet") return [];
    throw error;
  } finally {
    record.close();
  }
}

/** Whether any device of a fleet has had a certificate. True also if the record is unreadable or incomplete. */
export async function mayHaveEnrolled(
  { registrar: { wallet } }: RegistrarSession,
  { ledger }: Pick<Connection, "ledger">,
  fleetId: number,
): Promise<boolean> {
  const record = new FleetRecord({ ledger, wallet, fleetId });
  try {
    // Members learn of a new fleet a moment after its block is final.
    return await whileTransient(async () => {
      for await (const { items, begins } of record.lastCertificates()) if (items.length > 0 || begins > 0) return true;
      return false;
    });
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    return true;
  } finally {
    record.close();
  }
}

/** Returns a warning if a device that gets a code has a certificate. A record that cannot be read gives none. */
export async function enrolmentWarnings(
  session: RegistrarSession,
  { facts }: BatchFolder,
  index: number,
): Promise<string[]> {
  const certificates = await session
    .connected((connection) => recordedCertificates(session, connection, facts.registered?.fleetId as number, index))
    .catch((error: unknown) => (error instanceof SwarmkeepError ? undefined : Promise.reject(error)));
  if (!certificates?.length) return [];
  return [
    `device ${index} has enrolled before, and a new code does not stop its earlier keys from renewing; \`swarmkeep fleet replace index:${index}\` does`,
  ];
}
