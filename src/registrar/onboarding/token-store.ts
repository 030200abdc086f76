/**
 * The newest join token of each device, sealed in the folder of its batch, so that a repeated request gets the same one.
 * A thief of the folder and its passphrase can also issue new tokens, unless the account's key is kept elsewhere.
 */
import { existsSync } from "node:fs";

import { utf8ToBytes } from "@noble/hashes/utils.js";

import { groupedBy } from "../../base/collections/maps.js";
import * as v from "../../base/encoding/schema.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import type { BatchFolder } from "../../fleet/batch-folder.js";

const FOLDER = "join-tokens";
const PURPOSE = "join tokens";
/** Devices in one file, which has to stay within the megabyte of a sealed file. */
const PAGE = 60;

export interface StoredToken {
  readonly index: number;
  readonly token: string;
  /** Seconds since 1970. */
  readonly expires: number | null;
  /** The generation of the group keys in the token. */
  readonly generation: number;
  /** Identifies the registrar and the contracts, since a transfer or a move cancels codes. */
  readonly issuer: string;
}

const STORED = v.list(
  v.object({
    ...v.each(["index", "generation"], v.count),
    ...v.each(["token", "issuer"], v.string()),
    expires: v.nullable(v.count),
  }),
  PAGE,
);

const pathOf = (batch: BatchFolder, index: number): string =>
  batch.file(FOLDER, `${Math.floor((index - batch.facts.base) / PAGE)}.sealed`);

export const hasTokens = (batch: BatchFolder): boolean => existsSync(batch.file(FOLDER));

/** Returns the tokens of these devices and of their neighbours, by index. @throws SwarmkeepError `sealed-file-damaged` */
export async function readTokens(
  sealer: Sealer,
  batch: BatchFolder,
  indexes: readonly number[],
): Promise<Map<number, StoredToken>> {
  const tokens = new Map<number, StoredToken>();
  for (const path of new Set(indexes.map((index) => pathOf(batch, index)))) {
    const content = (await sealer.readIfPresent(path, PURPOSE)) ?? "[]";
    for (const one of v.readJson(STORED, content, v.unexpected(path))) tokens.set(one.index, one);
  }
  return tokens;
}

/** The caller has the folder's turn. */
export async function saveTokens(sealer: Sealer, batch: BatchFolder, tokens: readonly StoredToken[]): Promise<void> {
  await makeFolder(batch.file(FOLDER));
  for (const [path, own] of groupedBy(tokens, ({ index }) => pathOf(batch, index))) {
    const page = await readTokens(
      sealer,
      batch,
      own.map(({ index }) => index),
    );
    for (const one of own) page.set(one.index, one);
    await sealer.write(path, PURPOSE, utf8ToBytes(JSON.stringify([...page.values()])));
  }
}
