/**
 * Notes of who has ordered a code, a credential, a revocation, a hold or a release. An operation writes its note before
 * it sends anything, as a file in `audit/orders`, so that it needs neither the database's lock nor a running daemon.
 * A note is no entry of the audit record: it only names the author of what the members or the ledger report later.
 */
import { randomUUID } from "node:crypto";
import { readdir, rename, rm } from "node:fs/promises";
import { userInfo } from "node:os";
import { join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { makeFolder, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { quotedText } from "../../base/statements/text.js";
import type { EnrolmentCode } from "../../ca/core/enrolment-codes.js";
import { codeReference } from "../../ca/record/notes.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { Confined } from "../requests.js";

export type AuditFolder = Pick<DataFolder, "file">;

/** Limits of one file. */
const MAXIMUM = { devices: 16_384, bytes: 1 << 20, author: 200 } as const;

const ORDER = v.object({
  action: v.oneOf(["code", "acme-credential", "revocation", "hold", "release", "shard-rotation"] as const),
  orderedBy: v.string(),
  time: v.count,
  /** The newest block before a transaction was sent; 0 for orders with a reference. */
  block: v.count,
  /** Each index with the `codeReference` of its code or credential, or an empty text; for shards, the fleet. */
  devices: v.list(v.tuple([v.count, v.string()]), MAXIMUM.devices),
});
export type Order = v.InferOutput<typeof ORDER>;

/** Returns who orders a request: the one that it names, or else this process's user. @throws SwarmkeepError `bad-author` */
export function authorOf({ orderedBy }: Pick<Confined, "orderedBy"> = {}): string {
  if (orderedBy === undefined) return localUser();
  if (typeof orderedBy === "string" && orderedBy !== "" && orderedBy.length <= MAXIMUM.author) return orderedBy;
  throw new SwarmkeepError(
    `orderedBy must have 1 to ${MAXIMUM.author} characters, not ${quotedText(String(orderedBy))}`,
    {
      kind: "usage",
      code: "bad-author",
      advice: "Give a short name for the audit record, or leave the field out.",
      details: { field: "orderedBy" },
    },
  );
}

function localUser(): string {
  try {
    return `user:${userInfo().username}`;
  } catch {
    // A container may run with a number that /etc/passwd lacks.
    return `user:${process.getuid?.()}`;
  }
}

/** Notes who gives out codes or ACME credentials. @throws file errors */
export function noteCodes(
  folder: AuditFolder,
  orderedBy: string,
  action: "code" | "acme-credential",
  codes: readonly Pick<EnrolmentCode, "index" | "codeHash">[],
): Promise<void> {
  const devices = codes.map(({ index, codeHash }): [number, string] => [index, codeReference(codeHash)]);
  return write(folder, { action, orderedBy, time: seconds(systemClock), block: 0, devices });
}

/** Notes who orders a transaction. @throws file errors; LedgerError */
export async function noteOrder(
  folder: AuditFolder,
  orderedBy: string,
  action: "revocation" | "hold" | "release",
  indexes: readonly number[],
  { endpoint }: { readonly endpoint: Pick<MeshLedger["endpoint"], "send"> },
  time = seconds(systemClock),
): Promise<void> {
  const block = Number(await endpoint.send("eth_blockNumber"));
  await write(folder, { action, orderedBy, time, block, devices: indexes.map((index) => [index, ""]) });
}

type Rotation = Readonly<Record<"version" | "validFrom", number | bigint>>;

/** The start distinguishes a version from a failed attempt with the same number. */
export const rotationReference = ({ version, validFrom }: Rotation): string => [version, validFrom].join("@");

/** Returns a function that notes who posts a version of joint shards. */
export function rotationNotes(folder: AuditFolder, orderedBy: string) {
  return (fleet: number, rotation: Rotation): Promise<void> => {
    const devices: Order["devices"] = [[fleet, rotationReference(rotation)]];
    return write(folder, { action: "shard-rotation", orderedBy, time: seconds(systemClock), block: 0, devices });
  };
}

async function write(folder: AuditFolder, { devices, ...order }: Order): Promise<void> {
  await makeFolder(folder.file("audit", "orders"));
  for (let at = 0; at < devices.length; at += MAXIMUM.devices) {
    const content = JSON.stringify({ ...order, devices: devices.slice(at, at + MAXIMUM.devices) });
    await writeAtomically(folder.file("audit", "orders", `${Date.now()}-${randomUUID()}.json`), `${content}\n`);
  }
}

/** Number of files that share a transaction. */
const FILES_AT_ONCE = 64;

/**
 * Passes the notes to `keep`, the oldest first, and then deletes their files. A damaged file is set aside, which leaves
 * the author of its entries unknown.
 */
export async function takeOrders(folder: AuditFolder, keep: (order: Order) => Promise<void>): Promise<void> {
  const orders = folder.file("audit", "orders");
  await makeFolder(orders);
  const names = (await readdir(orders)).filter((name) => name.endsWith(".json")).sort();
  for (let at = 0; at < names.length; at += FILES_AT_ONCE) {
    const paths = names.slice(at, at + FILES_AT_ONCE).map((name) => join(orders, name));
    const contents = await Promise.all(paths.map((path) => readLimited(path, MAXIMUM.bytes)));
    await Promise.all(
      paths.map(async (path, i) => {
        const order = v.tryJson(ORDER, contents[i]);
        if (order === undefined) return rename(path, `${path}.damaged`);
        await keep(order);
        failpoint("audit.order-stored");
        await rm(path);
      }),
    );
  }
}
