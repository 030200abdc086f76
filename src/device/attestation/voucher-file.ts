/** Keeps the file with which this machine vouches for its custodian (`swarmkeep device run --vouch-for`). */
import { join } from "node:path";

import { PUBLIC_FILE, PUBLIC_FOLDER, makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import { ATTESTATION_REASON, decodeAttestationRecord } from "../../ca/core/attestation-record.js";
import { VOUCHER_FILE, encodeVoucher, voucherToSign } from "../../ca/core/custodian-voucher.js";

export interface VoucherOptions {
  /** The folder of the TLS files. */
  readonly folder: string;
  readonly keystore: Pick<DeviceKeystore, "find">;
  /** Pin of the custodian's TLS key. */
  readonly custodian: Uint8Array;
  /** Reads the device's newest attestation record. */
  readonly record: () => Promise<Uint8Array | undefined>;
  readonly onWritten: (file: string) => void;
  readonly onWarning: (warning: SwarmkeepError) => void;
}

/**
 * Returns a function that writes the voucher if the device has a new record. A failing record replaces the voucher
 * without a signature, so that clients see the failure before the ledger has the hold. An error only causes one
 * warning, since the device's renewals have to go on.
 */
export function voucherWriter(options: VoucherOptions): () => Promise<void> {
  const { folder, keystore, custodian, onWritten, onWarning } = options;
  const queue = new WorkQueue();
  let written: Uint8Array | undefined;
  let warned: string | undefined;
  const write = async (): Promise<void> => {
    const record = await options.record();
    if (record === undefined) throw noRecord();
    if (written !== undefined && equalBytes(written, record)) return;
    const { reason, key } = decodeAttestationRecord(record);
    const signer = reason === ATTESTATION_REASON.accepted ? await keystore.find(key) : undefined;
    const signature = await signer?.sign(voucherToSign(custodian, record));
    const content = signature === undefined ? record : encodeVoucher({ record, signature });
    await makeFolder(folder, PUBLIC_FOLDER);
    await writeAtomically(join(folder, VOUCHER_FILE), content, PUBLIC_FILE);
    [written, warned] = [record, undefined];
    onWritten(VOUCHER_FILE);
  };
  return () =>
    queue.run(write).catch((error: unknown) => {
      if (!(error instanceof SwarmkeepError)) throw error;
      if (error.code !== warned) onWarning(error);
      warned = error.code;
    });
}

function noRecord(): SwarmkeepError {
  return new SwarmkeepError("this device has no attestation record, so it does not vouch for its custodian yet", {
    kind: "usage",
    code: "nothing-to-vouch",
    advice:
      "Have the registrar give its fleet a policy with `swarmkeep attest policy set ...`. The agent then attests.",
  });
}
