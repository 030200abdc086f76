/** Starts the custodian in `custodian run`, or in a validator whose operator has configured customers. */
import type { Projection } from "../../ledger/projection.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import type { ErasingOptions } from "../../base/runtime/witnessed-time.js";
import { ReputationStore } from "../client/reputation-store.js";
import { type Clock, pause, seconds } from "../../base/runtime/clock.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { Logger } from "../../base/runtime/log.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { Caretaker } from "./caretaker.js";
import { Custodian } from "./custodian.js";
import { exclusionOf } from "./exclusion.js";
import { Mandates } from "./mandates.js";
import { RepairFiles } from "./repair-files.js";
import type { CustodianSettings } from "./settings.js";
import { ShareVault } from "./share-vault.js";

/** Interval between checks for deletions that are due. */
const DELETION_MILLISECONDS = 2_000;

export interface CustodianParts extends ErasingOptions {
  readonly folder: DataFolder;
  readonly sealer: Sealer;
  readonly identity: TlsIdentity;
  readonly settings: CustodianSettings;
  readonly clock: Clock;
  readonly log: Logger;
  /** The ledger's state as of the newest final block. */
  readonly projection?: Projection;
  /** Registers a shutdown step. */
  readonly atEnd: (step: () => Promise<void>) => void;
}

/** Opens the custodian, and has it look after its keys until the process ends. */
export async function openCustodian(parts: CustodianParts): Promise<Custodian> {
  const { folder, sealer, identity, settings, clock, witnessed, log, projection, atEnd } = parts;
  const vault = await ShareVault.open(folder, sealer);
  const mandates = new Mandates({
    files: await RepairFiles.open(folder),
    signatures: nativeSignatures,
    nowSeconds: () => seconds(clock),
    exclusionOf: (target) => projection && exclusionOf(projection, target),
  });
  const trust = new ReputationStore(folder.file("trust.cbor"), identity.pin, clock);
  const { region, attestation } = settings;
  const custodian = await Custodian.open({
    vault,
    mandates,
    identity,
    endpoint: () => settings.endpoint,
    customers: settings.customers ?? [],
    signatures: nativeSignatures,
    nowMilliseconds: () => clock.now(),
    witnessed,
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
  const caretaker = new Caretaker({ custodian, vault, mandates, identity, clock, witnessed, log, trust });
  const end = new AbortController();
  const ended = Promise.all([caretaker.run(end.signal), deleteWhenDue(custodian, clock, log, end.signal)]);
  atEnd(async () => {
    end.abort(new Error("the custodian stops"));
    custodian.orders.close();
    custodian.moves.close();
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
    await pause(DELETION_MILLISECONDS, signal, clock);
  }
}
