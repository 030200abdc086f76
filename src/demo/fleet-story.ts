/** Demonstrates a tenant: the swarm grants it devices, it registers a fleet, and three devices get certificates. */
import { execFile } from "node:child_process";
import type { KeyObject } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";

import { retry } from "../base/runtime/retry.js";
import type { Certificate } from "../ca/core/certificate.js";
import { initDevice, openDevice } from "../device/open.js";
import type { Agent, EnrolOptions } from "../device/agent.js";
import { generateDeviceKey, softwareIdentity } from "../ca/client/provisioning/identity.js";
import { type SealedKeystore, readDelivery, readShardRoot } from "../ca/client/provisioning/keystore.js";
import { JOIN_METHOD_BITS } from "../ca/client/provisioning/provisioning.js";
import { readProvisioning } from "../device/store.js";
import { type BatchFolder, openBatchFolder } from "../fleet/batch-folder.js";
import { readDeliveredTrust } from "../ca/client/provisioning/delivered-keys.js";
import { type DeviceLot, provisionBatch, range, writeProvisioning } from "../fleet/factory.js";
import { RELEASES } from "../ledger/release.js";
import { blockTime, withSender } from "../committee/client/ledger.js";
import { type RegistrarFolder, batchesFolder } from "../fleet/registrar-folder.js";
import { openMaster } from "../shards/client/registrar/shard-master.js";
import { type FleetPolicy, nextBase, registerFleet, uploadChannelKeys } from "../fleet/registrar.js";
import { makeFolder, readIfPresent, readLimited } from "../base/runtime/atomic-file.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError, systemCode } from "../base/runtime/errors.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../base/statements/cose.js";
import type { Progress } from "../terminal/progress.js";
import { type CertificateRequest, makeKeyAndRequest } from "./certificate-request.js";
import { BATCH, nameDevices } from "./names.js";
import { type LocalMesh, patiently, together } from "../local/local-mesh.js";
import { grantRegistrar } from "../local/registrar.js";
import { deviceRoot } from "../shards/keys/derivation.js";

const DAY = 86_400;
/**
 * Certificate lifetime in seconds. A CRL can list every serial that a revoked device may have, which limits the lifetime
 * for a given quota.
 */
const LIFETIME = 43_200;
/** Granted scopes, which the devices' certificates have. */
const GRANTED = ["geo:u33"];
export const DEVICE_SCOPE = "geo:u33db";
export const FLEET_POLICY: FleetPolicy = {
  scopes: GRANTED,
  maximumLifetime: LIFETIME,
  // Each demo run uses several certificates per device, and there may be several runs in one period.
  quota: 16,
  joinMethods: Object.values(JOIN_METHOD_BITS).reduce((all, bit) => all | bit, 0),
  graceSeconds: 366 * DAY,
};
/** The remaining validity that a certificate needs to last through a demo run. */
const SHOWN_SECONDS = 1_800;
/** Devices of the fleet without a role in the demonstration. */
const OTHERS = 253;
/** Names of the three devices, by position in the batch. */
const DEVICES = ["lamp", "meter", "gate"] as const;

/** A device with a certificate. */
export interface Certified {
  readonly name: string;
  readonly agent: Agent;
  readonly keystore: SealedKeystore;
  readonly index: number;
}

export interface Fleet {
  readonly registrar: RegistrarFolder;
  readonly lamp: Certified;
  readonly meter: Certified;
  readonly gate: Certified;
}

/** Creates the registrar, with a grant for the devices' scope. */
export function grantScope(local: LocalMesh, progress: Progress): Promise<RegistrarFolder> {
  return grantRegistrar(local, GRANTED, progress);
}

export async function bringFleet(local: LocalMesh, registrar: RegistrarFolder, progress: Progress): Promise<Fleet> {
  const request = await requestOfGate(local);
  const batch = await registerBatch(local, registrar, request, progress);
  const enrol = (position: number, how: string, options: EnrolOptions, key?: KeyObject): Promise<Certified> =>
    enrolDevice(local, batch, position, { how, options, key }, progress);
  const lamp = await enrol(0, "with its identity key", {});
  const [meter, gate] = await together(
    enrol(1, "with only a pre-shared key", {}),
    enrol(2, `with a request by ${request.madeBy}`, { csr: request.request }, request.privateKey),
  );
  return { registrar, lamp, meter, gate };
}

/**
 * Returns whether the fleet's grant is valid, which new shards require. Contracts of releases 1 and 2 cannot transfer a
 * fleet to a renewed grant.
 */
export async function hasValidGrant(
  { ledger }: LocalMesh,
  fleetId: number,
  story: string,
  progress: Progress,
): Promise<boolean> {
  const { fleets } = ledger.contracts;
  const { grantId } = await fleets.fleetOf(fleetId);
  const { expiry } = await fleets.grantOf(grantId);
  if (expiry >= (await blockTime(ledger.endpoint))) return true;
  const remedy = RELEASES[await ledger.release()].hasRemedies ? "fleet take" : "mesh migrate";
  progress.say(`  ${story} are left out: the fleet's grant has expired. Run \`swarmkeep ${remedy}\`, and start again.`);
  return false;
}

/** Creates the gate's key first, since its public part is in the manifest. */
async function requestOfGate({ workspace }: LocalMesh): Promise<CertificateRequest> {
  return makeKeyAndRequest(await workspace.folder.folder("gate-key"));
}

async function registerBatch(
  local: LocalMesh,
  registrar: RegistrarFolder,
  request: CertificateRequest,
  progress: Progress,
): Promise<BatchFolder> {
  const { workspace, ledger, mesh } = local;
  return progress.step("fleet", async () => {
    const path = join(batchesFolder(registrar), BATCH.street);
    const { certificatePeriodSeconds } = await ledger.contracts.anchor.parameters();
    const validators = await local.validators();
    const context = {
      mesh,
      ...(await readDeliveredTrust(ledger)),
      periodSeconds: Number(certificatePeriodSeconds),
      validators: validators.members.map(({ endpoint }) => endpoint),
    };
    const key = (): DeviceLot & { publicKeys: unknown } => ({
      join: "identity-key",
      publicKeys: Array.from({ length: OTHERS }, () => softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)).key),
    });
    const exists = (await readIfPresent(join(path, "batch.json"))) !== undefined;
    const master = await openMaster(registrar);
    const made = exists
      ? await openBatchFolder(path)
      : await provisionBatch(path, {
          ...context,
          lots: [
            { join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 },
            { join: "pre-shared-key", count: 1 },
            { join: "csr", publicKeys: [softwareIdentity(request.privateKey).key] },
            key(),
          ],
          base: await nextBase(ledger),
          deviceClass: 0,
          scope: DEVICE_SCOPE,
          lifetimeSeconds: LIFETIME,
          accounts: await ledger.contracts.registry.candidates(),
          devicePassphrase: workspace.passphrase,
          sealer: registrar.sealer,
          deviceCost: LIGHT_KDF,
          deliveries: DEVICES.length,
          shardRoot: (meshId, device) => deviceRoot(master, meshId, device),
        });
    await master.close();
    await nameDevices(made, DEVICES);
    if (made.facts.registered !== undefined) {
      return {
        detail: `as before, devices ${made.facts.base} to ${made.facts.base + made.facts.count - 1}`,
        value: made,
      };
    }
    const registered = await withSender(ledger.endpoint, registrar.wallet, (sender) =>
      registerFleet(ledger, sender, made, {
        policy: FLEET_POLICY,
      }),
    );
    const { batch, receipt } = registered;
    await writeProvisioning(batch.file, await batch.records(), batch.facts, context, range(DEVICES.length));
    await expectUploads(local, registrar, registered);
    const gas = receipt === undefined ? "" : `, ${receipt.gasUsed} gas`;
    return {
      detail: `${batch.facts.count} devices registered by one Merkle root in one transaction${gas}`,
      value: batch,
    };
  });
}

/**
 * Uploads the devices' channel keys, with retries: a validator refuses the registrar until it has read the fleet's
 * registration, some blocks later.
 */
async function expectUploads(
  local: LocalMesh,
  registrar: RegistrarFolder,
  registered: Parameters<typeof uploadChannelKeys>[3],
): Promise<void> {
  const validators = await local.validators();
  const upload = async (): Promise<void> => {
    const uploads = await uploadChannelKeys(local.ledger, validators, registrar, registered);
    const failed = uploads.find(({ error }) => error !== undefined);
    if (failed !== undefined) throw failed.error;
  };
  await retry(upload, { attempts: 21, delayAfter: () => 500 });
}

interface Enrolment {
  readonly how: string;
  readonly options: EnrolOptions;
  /** The device's private key, if it was generated outside the factory. The delivery then contains no secret. */
  readonly key: KeyObject | undefined;
}

async function enrolDevice(
  local: LocalMesh,
  batch: BatchFolder,
  position: number,
  { how, options, key }: Enrolment,
  progress: Progress,
): Promise<Certified> {
  const { workspace, running } = local;
  const name = DEVICES[position] as string;
  return progress.step(`enrol`, async () => {
    const path = workspace.folder.file("devices", name);
    if (!(await hasDataFolder(path))) {
      await makeFolder(workspace.folder.file("devices"));
      const delivered = (file: string): string => batch.file("devices", String(position), file);
      const provisioning = await readProvisioning(delivered("provisioning.json"));
      const secret =
        key === undefined
          ? await readDelivery(delivered, workspace.passphrase)
          : ({ kind: "key", privateKey: key } as const);
      const shardRoot = await readShardRoot(delivered, workspace.passphrase);
      await initDevice(path, workspace.passphrase, provisioning, secret, { shardRoot });
      shardRoot?.fill(0);
    }
    const { agent, keystore } = await openDevice(path, workspace.passphrase);
    running.closers.push(() => agent.close());
    const { index } = agent.provisioning;
    const { certificate, since } = await certify(local, agent, options);
    const detail =
      since === "now"
        ? `${how}: ${await sizeOf(path)} bytes for ${expiry(certificate)}, ${await judgedByOpenssl(path)}`
        : since;
    return { detail: `${name} (device ${index}) ${detail}`, value: { name, agent, keystore, index } };
  });
}

/** When the device got its certificate, as text. */
type Since = "now" | "as before" | "as before, with a new certificate after the old one expired";

/**
 * Makes sure that a device, unless it is revoked, has a certificate for the duration of the demonstration, since the
 * last start may be days ago. Within its fleet's grace period a device renews; later it enrols again.
 */
export async function certify(
  { ledger }: LocalMesh,
  agent: Agent,
  options?: EnrolOptions,
): Promise<{ readonly certificate: Certificate; readonly since: Since }> {
  const known = await agent.certificate();
  if (known === undefined) return { certificate: await patiently(() => agent.enrol(options)), since: "now" };
  const isLasting = known.expires > Date.now() / 1000 + SHOWN_SECONDS;
  if (isLasting || (await ledger.contracts.revocations.isRevoked(agent.provisioning.index))) {
    return { certificate: known, since: "as before" };
  }
  const certificate = await patiently(async () => {
    try {
      return await agent.renew({ attempts: 1 });
    } catch (error) {
      if (error instanceof SwarmkeepError && error.kind === "refused") return agent.enrol(options);
      throw error;
    }
  });
  return { certificate, since: "as before, with a new certificate after the old one expired" };
}

async function sizeOf(path: string): Promise<number> {
  return (await readLimited(join(path, "certificate.cbor"))).length;
}

/** Verifies the X.509 form with third-party software: under the root, with the swarm's cross-certificate. */
async function judgedByOpenssl(path: string): Promise<string> {
  const file = (name: string): string => join(path, `${name}.pem`);
  if ((await readIfPresent(file("certificate"))) === undefined) return "no X.509 form";
  const args = ["verify", "-x509_strict", "-CAfile", file("root"), "-untrusted", file("chain"), file("certificate")];
  try {
    await promisify(execFile)("openssl", args);
    return "X.509 verified by openssl";
  } catch (error) {
    if (systemCode(error) === "ENOENT") return "with X.509 form";
    throw error;
  }
}

function expiry({ notBefore, expires }: Certificate): string {
  return `${Math.round((expires - notBefore) / 3_600)} h`;
}
