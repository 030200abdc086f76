/** A reader's machine with an emulated TPM. */
import { createHash } from "node:crypto";

import { SoftwareTpm } from "../../../src/demo/software-tpm.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import type { Participant, Participants } from "./participants.js";

export interface TpmDevice extends Participant {
  /** Ends the machine's programs, and starts it with this kernel, which PCR 4 measures. */
  boot(kernel: string): Promise<void>;
  off(): Promise<void>;
}

const digest = (text: string): Uint8Array => createHash("sha256").update(text).digest();

/** Returns a machine that has booted the kernel `good`. */
export async function addTpmDevice(participants: Participants): Promise<TpmDevice> {
  const tpm = await SoftwareTpm.create(await scratchFolder());
  const machine = await participants.add({ TPM2TOOLS_TCTI: tpm.tcti });
  const boot = async (kernel: string): Promise<void> => {
    await machine.terminal.stopJobs();
    await tpm.boot({ 0: digest("firmware"), 4: digest(kernel) });
  };
  await boot("good");
  return { ...machine, boot, off: () => tpm.off() };
}
