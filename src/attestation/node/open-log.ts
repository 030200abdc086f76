/** Opens the records of attestations in a validator's data folder, and their log. */
import type { Office } from "../../ledger/projection.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { openJournal } from "../../base/runtime/journal.js";
import { BatchFiles } from "./batch-files.js";
import { DeadlineStore } from "./deadline-store.js";
import { LogKeeper, type LogKeeperOptions } from "./log-keeper.js";
import type { MemberChannel } from "../../committee/node/published.js";
import { PendingRecords } from "./pending-records.js";
import { RecordSignatures } from "./record-signatures.js";
import { type Witnesses, witnessesOf } from "./witnesses.js";

export interface OpenLogOptions extends Omit<
  LogKeeperOptions,
  "pending" | "signatures" | "files" | "deadlines" | "witnesses"
> {
  /** Account of this validator. */
  readonly account: string;
  readonly channel: MemberChannel;
  readonly folder: DataFolder;
  /** Registers a step for the validator's shutdown. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
}

/**
 * Opens the pending records, stored batches and deadlines, and creates the `LogKeeper` that uses them.
 * @throws SwarmkeepError naming the damaged file
 */
export async function openAttestationLog({ folder, account, channel, atEnd, ...options }: OpenLogOptions) {
  const journal = await openJournal(await folder.folder("attested"));
  atEnd(() => journal.close());
  const pending = await PendingRecords.open(journal);
  const files = await BatchFiles.open(await folder.folder("attestation-batches"));
  const deadlines = await DeadlineStore.open(folder.file("attestation-deadlines.cbor"), options.log);
  const { projection } = options.signingStatus;
  const witnesses = (office: Office): readonly Witnesses[] => witnessesOf(projection, office, account, channel);
  const signatures = new RecordSignatures({ ...options, pending });
  const keeper = new LogKeeper({ ...options, pending, signatures, files, deadlines, witnesses });
  atEnd(() => keeper.close());
  return { pending, signatures, keeper, deadlines };
}
