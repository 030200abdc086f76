/** Shared parts of the commands that open sealed data, on a device and on a backend. */
import { createReadStream } from "node:fs";

import type { Command } from "commander";

import { fileError } from "../../runtime/errors.js";
import { writeCheckedOutput } from "../../runtime/output.js";
import { DEFAULT_DOMAIN, type DataContext, type OpenedData, type Origin } from "../../shards/sealed-data.js";
import { parseHex } from "./command.js";

export interface ContextOptions {
  readonly domain: string;
  readonly associatedData?: string;
}

export function contextOptions(command: Command): Command {
  return command
    .option("--domain <text>", "domain separation for the application", DEFAULT_DOMAIN)
    .option("--associated-data <hex>", "data to authenticate that is not part of the output");
}

export function dataContextOf({ domain, associatedData = "" }: ContextOptions): DataContext {
  return { domain, associatedData: parseHex(associatedData, "--associated-data") };
}

/** Reads a file of any size. @throws SwarmkeepError those of files */
export async function* readPieces(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: 1 << 20 }) as AsyncIterable<Uint8Array>;
  } catch (error) {
    throw fileError(path, error);
  }
}

/** Writes the content of sealed data to `out` if all of it is authentic. @param open may be called twice */
export async function writeOpened(out: string, open: () => Promise<OpenedData>): Promise<Origin> {
  let unread: OpenedData | undefined = await open();
  const { fleetId, device, version } = unread;
  await writeCheckedOutput(out, async function* () {
    const { pieces } = unread ?? (await open());
    unread = undefined;
    yield* pieces;
  });
  return { fleetId, device, version };
}
