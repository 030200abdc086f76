/**
 * The newest join token of each device, sealed in the folder of its batch, so that a repeated request gets the same one.
 * A thief of the folder and its passphrase can also issue new tokens, unless the account's key is kept elsewhere.
 */
import { existsSync } from "node:fs";

import { utf8ToBytes } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { hasCode } from "../../base/runtime/errors.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import type { BatchFolder } from "../../fleet/batch-folder.js";

const FOLDER = "join-tokens";
const PURPOSE = "join tokens";
/** Devices in one file, which has to stay within the megabyte of a sealed file. */
const PAGE = 60;

export interface StoredToken {
  readonly index: number;
  /** Null if it was issued, but this folder cannot open it. */
  readonly token: string | null;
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
    token: v.nullable(v.string()),
    issuer: v.string(),
    expires: v.nullable(v.count),
  }),
  PAGE,
);

const pageOf = (batch: BatchFolder, index: number): number => Math.floor((index - batch.facts.base) / PAGE);
const pathOf = (batch: BatchFolder, page: number): string => batch.file(FOLDER, `${page}.sealed`);

export const hasTokens = (batch: BatchFolder): boolean => existsSync(batch.file(FOLDER));

/** Returns the tokens of these devices and of their neighbours, by index. */
export async function readTokens(
  sealer: Sealer,
  batch: BatchFolder,
  indexes: readonly number[],
): Promise<Map<number, StoredToken>> {
  const tokens = new Map<number, StoredToken>();
  for (const page of new Set(indexes.map((index) => pageOf(batch, index))))
    for (const one of await readPage(sealer, batch, page)) tokens.set(one.index, one);
  return tokens;
}

async function readPage(sealer: Sealer, batch: BatchFolder, page: number): Promise<readonly StoredToken[]> {
  const path = pathOf(batch, page);
  try {
    return v.readJson(STORED, (await sealer.readIfPresent(path, PURPOSE)) ?? "[]", v.unexpected(path));
  } catch (error) {
    if (!hasCode(error, "sealed-file-damaged")) throw error;
    // After a transfer, the file has the previous registrar's seal. Its devices may work, so they must not count as new.
    const unknown = { token: null, expires: null, generation: 0, issuer: "" };
    return Array.from({ length: PAGE }, (_, i) => ({ ...unknown, index: batch.facts.base + page * PAGE + i }));
  }
}

/** The caller has the folder turn. */
export async function saveTokens(sealer: Sealer, batch: BatchFolder, tokens: readonly StoredToken[]): Promise<void> {
  await makeFolder(batch.file(FOLDER));
  for (const [page, own] of Map.groupBy(tokens, ({ index }) => pageOf(batch, index))) {
    const merged = new Map([...(await readPage(sealer, batch, page)), ...own].map((one) => [one.index, one]));
    await sealer.write(pathOf(batch, page), PURPOSE, utf8ToBytes(JSON.stringify([...merged.values()])));
  }
}
