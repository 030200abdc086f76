/**
 * Demonstrates custody: validators hold a customer's keys in shares, sign and decrypt with them although
 * none of them has a key, and replace a custodian that signs a wrong part. The ledger lists the key that signs.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../base/crypto/bytes.js";
import { toHex0x } from "../base/encoding/hex.js";
import { SILENCE } from "../custody/core/mandate.js";
import type { Custodian } from "../custody/core/plan.js";
import type { KeyRecord } from "../custody/core/record.js";
import { CustodianClient } from "../custody/client/custodian-client.js";
import { createKey, usableRecord } from "../custody/client/custody-keys.js";
import { keepUp } from "../custody/client/keeping-up.js";
import { contactsOf } from "../ca/client/swarm-signature.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { type OpenAccess, openAccess } from "../custody/client/access.js";
import type { Progress } from "../terminal/progress.js";
import type { Page } from "./chapters.js";
import { tellSelectionStory } from "./selection-story.js";
import { decryptByAge, signBySsh } from "./custody-tools.js";
import { type DamagedCustodian, PreferringReputationStore, startDamagedCustodian } from "./damaged-custodian.js";
import { createCustomer, customerFolder } from "../local/local-custody.js";
import { type LocalMesh, together, until } from "../local/local-mesh.js";

const [SIGNING, DECRYPTING] = ["deploy", "backup"];
const [CUSTODIANS, THRESHOLD] = [5, 3];
/**
 * Timeout for replacing the damaged custodian. Custodians try in turn, a minute apart, and this allows for three of
 * them.
 */
const REPAIR_SECONDS = 240;
const RELEASE = new TextEncoder().encode("release 7 of the lamp's firmware");

/** Returns the founding validators in the committee. The gateway's validator is not a custodian. */
async function custodiansOf({ workspace, ledger }: LocalMesh): Promise<Custodian[]> {
  const founding = workspace.validatorPorts.map((port) => `127.0.0.1:${port}`);
  const contacts = (await contactsOf(ledger)).filter(({ endpoint }) => founding.includes(endpoint));
  return contacts.slice(0, CUSTODIANS).map(({ tlsPin, endpoint }) => ({ pin: tlsPin, endpoint, shares: 1 }));
}

/**
 * Creates the keys, uses them with stock programs, slows one custodian down, and has the custodians replace one of them
 * that signs wrong parts.
 */
export async function tellCustodyStory(local: LocalMesh, progress: Progress): Promise<Page | undefined> {
  const { workspace, mesh } = local;
  // A mesh founded by an older version has no key directory.
  if (mesh.keyDirectory !== undefined) await createCustomer(workspace, mesh);
  const access = await openAccess(customerFolder(workspace), workspace.passphrase);
  const stops: (() => void | Promise<void>)[] = [() => access.close()];
  try {
    const damaged = await progress.step("custody", async () => {
      const started = await createKeys(local, access, stops);
      const { folder, custodians } = access;
      const [signing, decrypting] = await Promise.all([
        usableRecord(folder, SIGNING),
        usableRecord(folder, DECRYPTING),
      ]);
      const isSigned = await signBySsh(custodians, SIGNING, signing);
      if (!isSigned) await expectSigns(access, signing);
      const isDecrypted = await decryptByAge(folder.path, workspace.passphrase, decrypting);
      const uses = [isSigned ? "sign for ssh-keygen" : "sign", ...(isDecrypted ? ["decrypt for age"] : [])];
      const detail = `${THRESHOLD} of ${CUSTODIANS} custodians ${uses.join(" and ")}, with keys that none has`;
      return { detail, value: started };
    });
    const record = await usableRecord(access.folder, SIGNING);
    const { plan } = record;
    const perform = (): Promise<void> => expectSigns(access, record);
    await tellSelectionStory(local, access, { plan, bytes: RELEASE.length, perform }, progress);
    if (damaged !== undefined) await tellRepair(local, access, damaged, progress);
    if (mesh.keyDirectory === undefined) return undefined;
    const path = `/keys/${toHex0x(access.folder.identity.pin)}/${toHex0x(plan.keyId)}`;
    return { shows: "The key, and the customer's trust in its custodians", path };
  } finally {
    // Closing the customer's folder saves its measurements, which the explorer reads.
    for (const stop of stops.reverse()) await stop();
  }
}

/**
 * Creates the demo's keys. Returns the custodian that will be damaged and replaced, or undefined if an earlier start
 * has created the keys.
 */
async function createKeys(
  local: LocalMesh,
  access: OpenAccess,
  stops: (() => void | Promise<void>)[],
): Promise<DamagedCustodian | undefined> {
  const { workspace } = local;
  const { folder } = access;
  if ((await folder.find(DECRYPTING))?.record !== undefined) return undefined;
  const customer = bytesToHex(folder.identity.pin);
  const damaged = await startDamagedCustodian(workspace.folder.file("custodian"), workspace.passphrase, customer);
  stops.push(() => damaged.stop());
  const validators = await custodiansOf(local);
  const [standby, ...others] = validators as [Custodian, ...Custodian[]];
  const policy = {
    users: [folder.identity.pin],
    operations: [1],
    dailyLimit: 0,
    expires: 0,
    deletionDelay: 3_600,
  } as const;
  const mandate = {
    standby: [{ pin: standby.pin, endpoint: standby.endpoint }],
    silence: SILENCE.standard,
    refresh: 0,
  };
  const common = { threshold: THRESHOLD, policy };
  const signing = { ...common, kind: "ed25519", custodians: [damaged.target, ...others], mandate } as const;
  const isNew = (await folder.find(SIGNING))?.record === undefined;
  await together(
    isNew ? createKey(access, SIGNING, signing) : undefined,
    // Create this key without the ledger, where each version takes several blocks.
    createKey({ folder, custodians: access.custodians }, DECRYPTING, {
      ...common,
      kind: "x25519",
      custodians: validators,
    }),
  );
  return damaged;
}

function tellRepair(
  { running }: LocalMesh,
  access: OpenAccess,
  damaged: DamagedCustodian,
  progress: Progress,
): Promise<void> {
  return progress.step("repair", async () => {
    const { folder, custodians } = access;
    const before = await usableRecord(folder, SIGNING);
    await damaged.damage(before.plan.keyId);
    // The damaged custodian is found out only when it is among those that sign.
    const trust = new PreferringReputationStore(folder.trust, folder.identity.pin, damaged.target.pin);
    const client = new CustodianClient(folder.identity, trust);
    await until(running, "the other custodians replace the damaged one", REPAIR_SECONDS, async () => {
      await expectSigns({ custodians: client }, before);
      return (await custodians.successor(before)) !== undefined;
    }).finally(() => client.close());
    await keepUp(access);
    const after = await usableRecord(folder, SIGNING);
    if (!equalBytes(after.keys.ed25519, before.keys.ed25519)) throw new Error("the public key has changed");
    await expectSigns(access, after);
    return {
      detail: "the standalone custodian signs a wrong part: the others reshare to a standby; same key",
      value: undefined,
    };
  });
}

async function expectSigns({ custodians }: Pick<OpenAccess, "custodians">, record: KeyRecord): Promise<void> {
  const signature = await custodians.sign(record, RELEASE);
  if (nativeSignatures.verifyEd25519(record.keys.ed25519, RELEASE, signature)) return;
  throw new Error("a signature by a key in custody does not verify");
}
