/** Shared parts of the commands that open sealed data, on a device and on a backend. */
import { stat } from "node:fs/promises";

import type { Command } from "commander";

import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { writeCheckedOutput } from "../../base/runtime/output.js";
import { DEFAULT_DOMAIN, type DataContext, type OpenedData } from "../../sealing/keys/sealed-data.js";
import { ShardError } from "../../shards/core/errors.js";
import { readPieces } from "../shards/read-pieces.js";
import { parseHex } from "../../terminal/command.js";

export interface ContextOptions {
  readonly sealDomain: string;
  readonly associatedData?: string;
}

export function contextOptions(command: Command): Command {
  return command
    .option("--seal-domain <text>", "domain separation for the application", DEFAULT_DOMAIN)
    .option("--associated-data <hex>", "data to authenticate that is not part of the output");
}

export function dataContextOf({ sealDomain: domain, associatedData = "" }: ContextOptions): DataContext {
  return { domain, associatedData: parseHex(associatedData, "--associated-data") };
}

/** Omits the content from each member of a union. */
type OriginOf<Opened> = Opened extends unknown ? Omit<Opened, "pieces"> : never;

/**
 * Decrypts a sealed file to `out`, but only if all of it is authentic.
 * @param open decrypts; called twice if `out` is a stream, to verify before writing
 * @throws SwarmkeepError `not-a-file` if `file` cannot be read twice in that case; file system errors and errors from
 *   `open`
 */
export async function writeOpened<Opened extends Pick<OpenedData, "pieces">>(
  file: string,
  out: string,
  open: (sealed: AsyncIterable<Uint8Array>) => Promise<Opened>,
): Promise<OriginOf<Opened>> {
  const { pieces: first, ...origin } = await open(readPieces(file)).catch(namingSealed(file));
  let unread: OpenedData["pieces"] | undefined = first;
  await writeCheckedOutput(out, async function* () {
    if (unread === undefined) await expectRereadable(file);
    const pieces = unread ?? (await open(readPieces(file))).pieces;
    unread = undefined;
    yield* pieces;
  }).catch(namingSealed(file));
  return origin as OriginOf<Opened>;
}

/** Returns a handler that rethrows errors, and gives `not-sealed` the file's name and advice for the command line. */
export function namingSealed(path: string): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof ShardError) || cause.code !== "not-sealed") throw cause;
    const advice =
      "Give a file that `swarmkeep device seal` wrote, with the same --seal-domain and --associated-data. If these and the key are correct, the file was modified.";
    throw new ShardError(cause.code, `${path}: ${cause.message}`, { ...cause.details, path }, { advice, cause });
  };
}

/** Rejects inputs such as pipes, where a second read would block or find no data. */
async function expectRereadable(path: string): Promise<void> {
  const found = await stat(path).catch((error: unknown) => Promise.reject(fileError(path, error)));
  if (found.isFile() || found.isBlockDevice()) return;
  throw new SwarmkeepError(`${path} can be read only once, but has to be verified before a stream gets any of it`, {
    kind: "usage",
    code: "not-a-file",
    advice: "Store the sealed data in a file first, or give a file as --out.",
    details: { path },
  });
}
