/**
 * Evidence that another program collects, such as the tools of a hardware vendor: the command runs in an empty folder, and the
 * files that it writes there are the evidence, also those in a folder below.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readVendorFiles } from "../vendor-folder.js";
import { type MakeEvidence, withCollateral } from "./collateral.js";
import { runShell } from "../../../base/runtime/shell.js";
import { failureOf } from "../../../base/runtime/programs.js";
import type { EvidenceSource } from "../evidence-source.js";

const TIMEOUT_MILLISECONDS = 120_000;

/**
 * Returns an evidence source that runs an external command.
 * @throws SwarmkeepError `collection-failed`, and those of `make`
 */
export function commandSource(command: string, make: MakeEvidence = withCollateral({ addresses: [] })): EvidenceSource {
  return async (nonce, signal) => {
    const folder = await mkdtemp(join(tmpdir(), "swarmkeep-evidence-"));
    const env = { SWARMKEEP_NONCE: bytesToHex(nonce) };
    try {
      await runShell(command, { cwd: folder, env, signal, timeout: TIMEOUT_MILLISECONDS });
      return await make(await readVendorFiles([folder]), signal);
    } catch (cause) {
      signal?.throwIfAborted();
      if (cause instanceof SwarmkeepError) throw cause;
      const { exit, said } = failureOf(cause);
      throw new SwarmkeepError(`the command that collects evidence exited with ${exit}`, {
        kind: "environment",
        code: "collection-failed",
        advice: "Run it in an empty folder with SWARMKEEP_NONCE set to 64 hexadecimal digits.",
        details: { said },
        cause,
      });
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  };
}
