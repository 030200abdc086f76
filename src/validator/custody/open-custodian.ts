/** The custodian of a process: a gateway that runs `holder run`, or a validator, whose operator has named customers. */
import { existsSync } from "node:fs";

import { isLabel } from "../../custody/beacon.js";
import type { Projection } from "../../ledger/projection.js";
import type { TlsIdentity } from "../../net/tls-identity.js";
import { type Clock, seconds } from "../../runtime/clock.js";
import type { DataFolder } from "../../runtime/data-folder.js";
import { nativeSignatures } from "../../runtime/device-signatures.js";
import type { Logger } from "../../runtime/log.js";
import type { Sealer } from "../../runtime/sealed-file.js";
import { TrustBook } from "../../operator/custody/trust-book.js";
import { SwarmkeepError } from "../../statements/errors.js";
import { Caretaker } from "./caretaker.js";
import { Custodian } from "./custodian.js";
import { isExcluded } from "./exclusion.js";
import { Mandates } from "./mandates.js";
import { RepairFiles } from "./repair-files.js";
import { CUSTODY_FOLDER, ShareVault } from "./share-vault.js";

/** The part of a process's settings that concerns custody. */
export interface CustodySettings {
  /** Pins of clients that may create custody keys here, 64 lower-case hexadecimal digits each; absent for none. */
  readonly customers?: readonly string[];
  /** Where the machine is, for its trust beacons: at most 32 printable characters. */
  readonly region?: string;
  /** File with the machine's attestation record, for its trust beacons. */
  readonly attestation?: string;
}

const MAXIMUM_CUSTOMERS = 256;
/** Between two searches for deletions that are due. */
const DELETION_MILLISECONDS = 2_000;

/** @throws SwarmkeepError `bad-customer`, `bad-region` */
export function checkCustody({ customers = [], region = "" }: CustodySettings): void {
  if (typeof region !== "string" || !isLabel(region)) {
    throw new SwarmkeepError(`${JSON.stringify(region)} is not a valid region`, {
      kind: "usage",
      code: "bad-region",
      advice: "Use at most 32 printable ASCII characters, such as eu-north.",
    });
  }
  const isList = Array.isArray(customers) && customers.length <= MAXIMUM_CUSTOMERS;
  if (isList && customers.every((pin) => typeof pin === "string" && /^[0-9a-f]{64}$/.test(pin))) return;
  throw new SwarmkeepError(`customers are given by their pins, and there are at most ${MAXIMUM_CUSTOMERS}`, {
    kind: "usage",
    code: "bad-customer",
    advice: "Copy the pin that the customer's `swarmkeep keys init` prints.",
  });
}

/** Whether the process is a custodian. Existing keys stay in custody also if no customers are left. */
export function isCustodian(folder: DataFolder, { customers }: CustodySettings): boolean {
  return customers !== undefined || existsSync(folder.file(CUSTODY_FOLDER));
}

export interface CustodianParts {
  readonly folder: DataFolder;
  readonly sealer: Sealer;
  readonly identity: TlsIdentity;
  readonly settings: CustodySettings;
  readonly clock: Clock;
  readonly log: Logger;
  /** The finalised ledger. */
  readonly projection?: Projection;
  /** Registers a step for the end of the process. */
  readonly atEnd: (step: () => Promise<void>) => void;
}

/** Opens the custodian, and has it look after its keys until the process ends. */
export async function openCustodian(parts: CustodianParts): Promise<Custodian> {
  const { folder, sealer, identity, settings, clock, log, projection, atEnd } = parts;
  const vault = await ShareVault.open(folder, sealer);
  const mandates = new Mandates({
    files: await RepairFiles.open(folder),
    signatures: nativeSignatures,
    nowSeconds: () => seconds(clock),
    isExcluded: (pin, device) => projection !== undefined && isExcluded(projection, pin, device),
  });
  const trust = new TrustBook(folder.file("trust.cbor"), identity.pin, clock);
  const { region, attestation } = settings;
  const custodian = await Custodian.open({
    vault,
    mandates,
    identity,
    customers: settings.customers ?? [],
    signatures: nativeSignatures,
    nowMilliseconds: () => clock.now(),
    trust,
    about: {
      ...(region === undefined ? {} : { region }),
      ...(attestation === undefined ? {} : { attestation }),
      observations: () => trust.observations(),
    },
    onAccused: () => caretaker.wake(),
    onDamaged: (key, error) =>
      log.error(
        { key, error },
        "a custody key cannot be read: restore its file from a backup, or replace this custodian",
      ),
  });
  const caretaker = new Caretaker({ custodian, vault, mandates, identity, clock, log, trust });
  const end = new AbortController();
  const ended = Promise.all([caretaker.run(end.signal), deleteWhenDue(custodian, clock, log, end.signal)]);
  atEnd(async () => {
    end.abort(new Error("the custodian stops"));
    custodian.orders.close();
    await ended;
    await trust.save();
  });
  return custodian;
}

/** Runs by the clock and not by blocks, so that keys are also deleted while the ledger cannot be reached. */
async function deleteWhenDue(custodian: Custodian, clock: Clock, log: Logger, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      const keys = await custodian.deleteDue();
      if (keys.length > 0) log.info({ keys }, "custody keys deleted");
    } catch (error) {
      log.warn({ error }, "custody keys could not be deleted yet");
    }
    await clock.sleep(DELETION_MILLISECONDS, signal).catch(() => undefined);
  }
}
