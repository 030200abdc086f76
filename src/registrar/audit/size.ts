/**
 * The size that the audit record reaches (docs/protocol/registrar.md, section 1). Each collection notes the facts for
 * it in `audit/growth.json`, since `doctor` must not wait for the database or change it.
 */
import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { AuditFolder } from "./orders.js";
import { type AuditStore, DEFAULT_RETENTION_SECONDS } from "./store.js";

/** Measured bytes in the database, with indexes and the free room in pages. */
export const AUDIT_BYTES = { issuance: 62, content: 320 } as const;
/** The mean part of a lifetime after which an agent renews (`renewalTime`). */
const RENEWED_AFTER = 2 / 3 - 0.05;

export interface AuditGrowth {
  /** Seconds. */
  readonly retention: number;
  /** The part of the issuances that share no content, from 0 to 1. */
  readonly unsharedPart: number;
}

const GROWTH = v.object({ retention: v.count, unsharedPart: v.number() });
const USUAL: AuditGrowth = { retention: DEFAULT_RETENTION_SECONDS, unsharedPart: 0 };

/** Returns the number of entries that are kept of a device that keeps renewing. */
export function finalAuditEntries(lifetimeSeconds: number, retention = DEFAULT_RETENTION_SECONDS): number {
  return (retention + lifetimeSeconds) / (RENEWED_AFTER * lifetimeSeconds);
}

/** Returns the bytes that the record reaches if all these devices keep renewing. */
export function finalAuditBytes(devices: number, lifetimeSeconds: number, { retention, unsharedPart } = USUAL): number {
  const entries = finalAuditEntries(lifetimeSeconds, retention);
  // An enrolment and the first renewal each have a content.
  const contents = Math.max(2, entries * unsharedPart);
  return Math.ceil(devices * (entries * AUDIT_BYTES.issuance + contents * AUDIT_BYTES.content));
}

/** Returns what the last collection has noted, or the defaults. */
export async function readGrowth(folder: AuditFolder): Promise<AuditGrowth> {
  return v.tryJson(GROWTH, await readIfPresent(folder.file("audit", "growth.json"))) ?? USUAL;
}

export async function noteGrowth(folder: AuditFolder, store: AuditStore): Promise<void> {
  const text = JSON.stringify({ retention: store.retention, unsharedPart: Number(store.unsharedPart().toFixed(2)) });
  if (text !== JSON.stringify(await readGrowth(folder)))
    await writeAtomically(folder.file("audit", "growth.json"), text);
}
