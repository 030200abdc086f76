/** Reports of SEV-SNP and TDX from Linux 6.7 and later: Documentation/ABI/testing/configfs-tsm-report of the kernel. */
import { randomUUID } from "node:crypto";
import * as fileSystem from "node:fs/promises";
import { join } from "node:path";

import { SwarmkeepError, systemCode } from "../../../base/runtime/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import type { MakeEvidence } from "./collateral.js";
import type { EvidenceSource } from "../evidence-source.js";

const REPORTS = "/sys/kernel/config/tsm/report";
const INBLOB_BYTES = 64;
/** Hosts throttle the requests of their guests. */
const BUSY = { attempts: 4, milliseconds: 2_000, codes: new Set<string | undefined>(["EBUSY", "EAGAIN", "EINTR"]) };

/** The operations on configfs. */
export interface ConfigFiles {
  mkdir(path: string): Promise<unknown>;
  rmdir(path: string): Promise<void>;
  readFile(path: string): Promise<Uint8Array>;
  writeFile(path: string, content: Uint8Array | string): Promise<void>;
}

const NO_PROVIDER =
  "Run it in a confidential machine with Linux 6.7 or later, configfs mounted, and the module sev-guest or tdx-guest. On Azure use --collect.";
const NO_ACCESS = `Run it as root. A systemd unit also needs ReadWritePaths=${REPORTS}.`;
const ADVICE: Readonly<Record<string, string>> = {
  ENOENT: NO_PROVIDER,
  ENXIO: NO_PROVIDER,
  EACCES: NO_ACCESS,
  EPERM: NO_ACCESS,
  EROFS: NO_ACCESS,
};

function failed(problem: string, advice?: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`configfs-tsm returned no report: ${problem}`, {
    kind: "environment",
    code: "tsm-failed",
    advice: advice ?? "Read the driver's errors in `dmesg`. TDX needs the quote generation service of its host.",
    cause,
  });
}

/** Returns the report, and the host's certificates if it has any. */
async function report(files: ConfigFiles, nonce: Uint8Array): Promise<readonly Uint8Array[]> {
  const entry = join(REPORTS, `swarmkeep-${randomUUID()}`);
  const read = (name: string): Promise<Uint8Array> => files.readFile(join(entry, name));
  const text = async (name: string): Promise<string> =>
    Buffer.from(await read(name))
      .toString()
      .trim();
  await files.mkdir(entry);
  try {
    const provider = await text("provider");
    const isAmd = provider === "sev_guest";
    if (!isAmd && provider !== "tdx_guest") {
      throw failed(`its provider is ${JSON.stringify(provider)}, not sev_guest or tdx_guest`, NO_PROVIDER);
    }
    const inblob = new Uint8Array(INBLOB_BYTES);
    inblob.set(nonce);
    // Under an SVSM (secure VM service module), the kernel may not use the default privilege level 0, so request the
    // lowest level that it may use.
    const inputs = { ...(isAmd && { privlevel: await text("privlevel_floor") }), inblob };
    const before = Number(await text("generation"));
    for (const [name, content] of Object.entries(inputs)) await files.writeFile(join(entry, name), content);
    const blobs = [await read("outblob"), ...(isAmd ? [await read("auxblob")] : [])];
    if (Number(await text("generation")) !== before + Object.keys(inputs).length) {
      throw failed(`another program wrote to ${entry}`, "Let each program use a report entry of its own.");
    }
    if (blobs[0]?.length === 0) throw failed("outblob is empty");
    return blobs.filter(({ length }) => length > 0);
  } finally {
    // A failure here must not hide the report, or the reason for its absence.
    await files.rmdir(entry).catch(() => undefined);
  }
}

/**
 * Returns an evidence source that uses Linux's configfs-tsm interface.
 * @throws SwarmkeepError `tsm-failed`, and those of `make`
 */
export function tsmSource(make: MakeEvidence, files: ConfigFiles = fileSystem): EvidenceSource {
  return async (nonce, signal) => {
    const blobs = await retry(() => report(files, nonce), {
      attempts: BUSY.attempts,
      signal,
      delayAfter: (error, failures) =>
        BUSY.codes.has(systemCode(error)) ? (failures - 1) * BUSY.milliseconds : undefined,
    }).catch((cause: unknown) => {
      signal?.throwIfAborted();
      if (cause instanceof SwarmkeepError) throw cause;
      throw failed((cause as Error).message, ADVICE[systemCode(cause) ?? ""], cause);
    });
    return make(blobs, signal);
  };
}
