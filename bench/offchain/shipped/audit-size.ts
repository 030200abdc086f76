/** Lets some devices renew through twice the retention of a registrar's audit record, which then has its final size. */
import { randomBytes } from "node:crypto";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { renewalTime } from "../../../src/device/mesh/backoff.js";
import { type StoredEntry, issuanceId } from "../../../src/registrar/audit/entries.js";
import { AuditStore, DEFAULT_RETENTION_SECONDS } from "../../../src/registrar/audit/store.js";
import { DAY } from "./mesh.js";

const DEVICES = 2_000;
const DELETED_AT_ONCE = 8_192;

/**
 * Returns the final bytes for each device.
 * @param collected renewals of different devices, as a registrar has collected them
 */
export async function finalAuditBytesOfDevice(collected: readonly StoredEntry[], lifetime: number): Promise<number> {
  const path = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  const devices = collected.slice(0, DEVICES).map((entry) => ({ entry, next: entry.time }));
  const start = Math.min(...devices.map(({ next }) => next));
  const renewalsUntil = (now: number): StoredEntry[] =>
    devices
      .filter(({ next }) => next < now)
      .map((device) => {
        const [time, certificate] = [device.next, randomBytes(16).toString("hex")];
        const expires = time + lifetime;
        device.next = Math.floor(renewalTime({ notBefore: time, expires }, Math.random()));
        return { ...device.entry, id: issuanceId(certificate, device.entry.key as string), time, certificate, expires };
      });
  try {
    await AuditStore.use({ file: (...names) => join(path, ...names) }, async (store) => {
      for (let now = start + DAY; now <= start + 2 * DEFAULT_RETENTION_SECONDS; now += DAY) {
        await store.add(renewalsUntil(now), (entry) => entry, 0);
        while (await store.forget(now - DEFAULT_RETENTION_SECONDS, 0, DELETED_AT_ONCE));
      }
    });
    return (await stat(join(path, "audit", "audit.sqlite"))).size / devices.length;
  } finally {
    await rm(path, { recursive: true, force: true });
  }
}
