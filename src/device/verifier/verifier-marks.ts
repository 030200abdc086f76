/**
 * Reads the marks that versions up to 0.4.0 stored for commands instead of a bundle: the newest generation and root,
 * beside the memory of heads. They limit the first bundle that is stored.
 */
import { basename, dirname, join } from "node:path";

import { decodeCbor } from "../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { HighMark } from "../../base/runtime/high-mark.js";
import { rootFileDamaged } from "../../ca/client/bundle-file.js";
import type { RootMark } from "../../ca/core/roots/root-history.js";

const readMark = tuple<RootMark>({ key: bytes(33), notAfter: uint() });

export interface VerifierMarks {
  /** 0 without a stored mark. */
  readonly minimumGeneration: number;
  readonly minimumRoot: RootMark | undefined;
}

/**
 * @param memory path of the memory of heads
 * @throws SwarmkeepError `generation-file-damaged`, `root-file-damaged`, and those of files
 */
export async function readVerifierMarks(memory: string): Promise<VerifierMarks> {
  const beside = (prefix: string): string => join(dirname(memory), `${prefix}-${basename(memory)}`);
  const { value } = await HighMark.open(beside("generation"), (cause) => damaged(beside("generation"), cause));
  const root = await readIfPresent(beside("root"), 256);
  try {
    return { minimumGeneration: value, minimumRoot: root && readMark(decodeCbor(root, "root"), "root") };
  } catch (cause) {
    throw rootFileDamaged(beside("root"), cause);
  }
}

function damaged(path: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`${path} does not contain a valid generation`, {
    kind: "environment",
    code: "generation-file-damaged",
    advice: "Restore it from a backup. If that is impossible, remove it and make sure that the next bundle is current.",
    details: { path },
    cause,
  });
}
