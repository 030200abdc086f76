/** The option `--vouch-for` of `device run`. */
import { join } from "node:path";

import { readIfPresent } from "../../base/runtime/atomic-file.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import { type CommandContext, parseHex, warningsOf } from "../../terminal/command.js";

/**
 * Returns a function that creates the writer of the voucher; undefined without the option.
 * @throws SwarmkeepError `bad-hex`
 */
export async function vouchingOf(
  context: CommandContext,
  { vouchFor: pin, out: folder }: { readonly vouchFor?: string; readonly out: string },
): Promise<((keystore: DeviceKeystore) => () => Promise<void>) | undefined> {
  if (pin === undefined) return undefined;
  const custodian = parseHex(pin, "--vouch-for", 32);
  const { voucherWriter } = await import("../../device/attestation/voucher-file.js");
  const record = (): Promise<Uint8Array | undefined> =>
    readIfPresent(join(context.dataFolder("device"), "attestation.cbor"));
  const onWritten = (file: string): void => context.print({ folder, files: [file] }, `${file} in ${folder}`);
  return (keystore) =>
    voucherWriter({ folder, keystore, custodian, record, onWritten, onWarning: warningsOf(context) });
}
