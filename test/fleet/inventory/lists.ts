/** Lists of devices for tests, and what an inventory makes of them. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import type { ListOptions } from "../../../src/fleet/inventory/device-list.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { openInventoryFile } from "../../../src/fleet/inventory/inventory-file.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { errorOf } from "../../errors.js";
import { ed25519Holder, p256Holder } from "../../ca/core/fixtures.js";

export const HOLDERS = [p256Holder("1"), ed25519Holder("2"), p256Holder("3")] as const;
export const KEYS = HOLDERS.map(({ key }) => key);
export const DIGITS = KEYS.map(({ bytes }) => bytesToHex(bytes)) as [string, string, string];

export const sourceOf = (content: string | Uint8Array) => ({ path: "list", content: Buffer.from(content) });

/** Returns the keys of a list, and its first rows as they are stored. */
export async function read(content: string | Uint8Array, options?: ListOptions) {
  const { keys, reading, inventory } = await importInventory(sourceOf(content), options);
  const path = join(await scratchFolder(), "inventory");
  await writeFile(path, inventory);
  const file = await openInventoryFile(path, reading.devices);
  const rows = await file?.rows(0).finally(() => file.close());
  return { keys: Array.from({ length: keys.length }, (_, i) => keys.at(i)), rows, kept: file?.columns, reading };
}

/** @param problem part of the message or of the advice */
export async function expectRefused(
  content: string | Uint8Array,
  problem: string,
  options?: ListOptions,
): Promise<void> {
  const { code, message, advice } = await errorOf(importInventory(sourceOf(content), options));
  expect(`${message}. ${advice}`).to.contain(problem);
  expect(code).to.equal("bad-inventory");
}
