/** Quotes of this machine's TPM. */
import { readFile } from "node:fs/promises";

import { MAXIMUM_EVENT_LOG } from "../../evidence/event-log.js";
import { TPM2, encodeTpm2 } from "../../evidence/kinds/tpm2.js";
import type { EvidenceSource } from "../attestation.js";
import { Tpm } from "./tpm.js";

const EVENT_LOG = "/sys/kernel/security/tpm0/binary_bios_measurements";
/** Firmware, boot loader and Secure Boot. */
export const DEFAULT_REGISTERS: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7];

export interface Tpm2Options {
  readonly tpm?: Tpm;
  readonly registers?: readonly number[];
  /** Whether the log of this machine's firmware belongs to the TPM; true if not given. */
  readonly hasEventLog?: boolean;
  /**
   * Returns the swarm's statement about the attestation key. The evidence then shows that the device's key is in this TPM, and no
   * policy has to list the machine.
   */
  readonly activation?: ((signal?: AbortSignal) => Promise<Uint8Array>) | undefined;
}

/** Reads the values of registers, one after the other, in the format `-F values` of tpm2-tools. */
function registersIn(values: Uint8Array, count: number): readonly Uint8Array[] {
  const length = values.length / count;
  return Array.from({ length: count }, (_, at) => values.slice(at * length, (at + 1) * length));
}

/** Returns null if there is no log that this user may read: only policies that name `secureBoot` require it. */
async function readEventLog(): Promise<Uint8Array | null> {
  const log = await readFile(EVENT_LOG).catch(() => undefined);
  return log === undefined || log.length === 0 || log.length > MAXIMUM_EVENT_LOG ? null : log;
}

/** @throws SwarmkeepError `tpm-tools-missing` or `tpm-failed`; errors of `activation` */
export function tpm2Source(options: Tpm2Options = {}): EvidenceSource {
  const { tpm = Tpm.at(), registers = DEFAULT_REGISTERS, hasEventLog = true, activation } = options;
  return async (nonce, signal) => {
    const key = await tpm.attestationKey(signal);
    const endorsement = activation && { activation: await activation(signal), ...(await tpm.certify(signal)) };
    const { quote, signature, registers: values } = await tpm.quote(registers, nonce, signal);
    const parts = { quote, signature, key, registers: registersIn(values, registers.length) };
    return {
      kind: TPM2.number,
      evidence: encodeTpm2({ ...parts, eventLog: hasEventLog ? await readEventLog() : null, endorsement }),
    };
  };
}
