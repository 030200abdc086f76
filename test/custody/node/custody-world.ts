/** Custodians with two customers, and the runs and records that dishonest parties make at them. */
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, customerNonce, planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import type { CompleteRecord } from "../../../src/custody/core/succession.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { type Rotation, approveRotation } from "../../../src/custody/client/custody-keys.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { messageSigner } from "../../../src/custody/node/custodian.js";
import { RepairFiles } from "../../../src/custody/node/repair-files.js";
import { ShareVault } from "../../../src/custody/node/share-vault.js";
import { asRecovery, recoveryFile } from "../client/approving.js";
import {
  type CustodianServer,
  PASSPHRASE,
  keysClient,
  newKey,
  revokedPins,
  startCustodians,
} from "../client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

export const MESSAGE = new TextEncoder().encode("a message");
export const [HOUR, DAY] = [3_600_000, 86_400_000];

export type World = Awaited<ReturnType<typeof openWorld>>;

/** Keys are at the first three custodians, two of which sign. */
export async function openWorld(count: number) {
  const [path, clock] = [await scratchFolder(), new FakeClock()];
  const [owner, other] = [await keysClient(join(path, "owner")), await keysClient(join(path, "other"))];
  const servers = await startCustodians(path, count, [owner.pin, other.pin], clock);
  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  const asCustodian = servers.map(({ identity }) => new CustodianClient(identity));
  return {
    clock,
    owner,
    other,
    servers,
    server,
    target: (i: number): Target => ({ pin: server(i).identity.pin, endpoint: server(i).endpoint }),
    as: (i: number): CustodianClient => asCustodian[i] as CustodianClient,
    key: (of = owner) => newKey(servers.slice(0, 3), 2, of.folder.identity.pin),
    /** Has the recovery files of a key name the other client as its customer, and lets the delay pass. */
    async approveHandover(name: string, more: Partial<Rotation> = {}): Promise<Rotation> {
      const handover = { without: [], customer: other.folder.identity.pin, ...more };
      for (const number of [1, 2]) {
        const file = recoveryFile(owner, name, number);
        await asRecovery(other, name, file, (access, record) => approveRotation(access, record, handover));
      }
      await clock.advance(HOUR);
      return handover;
    },
    async look(...which: readonly number[]): Promise<void> {
      for (const i of which) await server(i).caretaker?.look();
    },
    /** Folders in which a custodian has files of a key, apart from its log. */
    async foldersWith(i: number, { plan }: KeyRecord): Promise<string[]> {
      const found: string[] = [];
      for (const name of ["keys", "runs", "use", "approvals", "standby", "lies", "steps"]) {
        const files = await readdir(join(server(i).folder, "custody", name));
        if (files.some((file) => file.startsWith(bytesToHex(plan.keyId)))) found.push(name);
      }
      return found;
    },
    /** Stops a custodian, works on its files, and starts it again. */
    async withFiles<T>(i: number, work: (vault: ShareVault, files: RepairFiles) => Promise<T>): Promise<T> {
      await server(i).stop();
      const folder = await openDataFolder(server(i).folder, "holder");
      const vault = await ShareVault.open(folder, await openSealer(folder.file("kdf.json"), PASSPHRASE, LIGHT_KDF));
      try {
        return await work(vault, await RepairFiles.open(folder));
      } finally {
        vault.wipe();
        await folder.close();
        await server(i).start();
      }
    },
    async close(): Promise<void> {
      revokedPins.clear();
      for (const one of [owner, other, ...asCustodian]) one.close();
      for (const one of servers) await one.stop();
      await removeScratchFolders();
    },
  };
}

export function refreshOf(record: KeyRecord, nonce = customerNonce(1, randomBytes)): KeyPlan {
  return { ...record.plan, version: record.plan.version + 1, previous: recordDigest(record), nonce };
}

/** Has all custodians store a version, and sends them no receipts. */
export async function withhold(by: CustodianClient, plan: KeyPlan, previous?: KeyRecord): Promise<CompleteRecord> {
  const coordination = by.coordination(plan, previous);
  const agreed = await dealKey({ plan, previous }, coordination);
  return { record: agreed.record, receipts: await storeKey(agreed, coordination) };
}

/** Sends a complete record to its custodians and those on standby, or to the given ones. */
export async function announce(
  by: CustodianClient,
  { record, receipts }: CompleteRecord,
  targets: readonly Target[] = [...record.plan.custodians, ...(record.plan.mandate?.standby ?? [])],
): Promise<void> {
  for (const target of targets) await by.finish(target, record, receipts);
}

/** A complete record of invented custodians, with real ones on standby. */
export async function invented(
  plan: KeyPlan,
  standby: readonly Target[],
  keys?: KeyRecord["keys"],
): Promise<CompleteRecord> {
  const identities = await Promise.all([1, 2, 3].map(async () => tlsIdentity(await generateTlsKey())));
  const endpoint = standby[0]?.endpoint as string;
  const verificationKeys = [1, 2, 3].map((seat) => ({ seat, g1: new Uint8Array(48), ed25519: new Uint8Array(32) }));
  const record = {
    plan: {
      ...plan,
      version: 0xffff_ffff,
      previous: new Uint8Array(32),
      custodians: identities.map(({ pin }) => ({ pin, endpoint, shares: 1 })),
      mandate: { standby, silence: 3_600, refresh: 0, isListed: false },
    },
    keys: keys ?? { bls: new Uint8Array(48), ed25519: new Uint8Array(32), verificationKeys },
  };
  const [transcript, body] = [new Uint8Array(32), recordDigest(record)];
  const content = { plan: planId(record.plan), step: STEP.store, transcript, body };
  return { record, receipts: identities.map((identity) => signMessage(content, messageSigner(identity))) };
}
