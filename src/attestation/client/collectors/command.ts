/**
 * Evidence that another program collects, such as the tools of a hardware vendor: the command runs in an empty folder, and the
 * files that it writes there are the evidence, in the order of their names.
 */
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_EVIDENCE_FILE } from "../../evidence/evidence-file.js";
import { evidenceFromFiles } from "../../evidence/vendor-files.js";
import { readLimited } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { EvidenceSource } from "../attestation.js";
import { failureOf, runShell } from "../../../ca/client/device/programs.js";

const TIMEOUT_MILLISECONDS = 120_000;
const MAXIMUM_FILES = 16;

/** @throws SwarmkeepError `collection-failed`, and those of `evidenceFromFiles` */
export function commandSource(command: string): EvidenceSource {
  return async (nonce, signal) => {
    const folder = await mkdtemp(join(tmpdir(), "swarmkeep-evidence-"));
    const env = { SWARMKEEP_NONCE: bytesToHex(nonce) };
    try {
      await runShell(command, { cwd: folder, env, signal, timeout: TIMEOUT_MILLISECONDS });
      const names = (await readdir(folder)).toSorted().slice(0, MAXIMUM_FILES);
      return evidenceFromFiles(
        await Promise.all(names.map((name) => readLimited(join(folder, name), MAXIMUM_EVIDENCE_FILE))),
      );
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
