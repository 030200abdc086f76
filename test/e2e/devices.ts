/** Devices of a local mesh: a fleet that is registered on the ledger, and individual requests. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { certificatePayload, certificateToSign } from "../../src/ca/core/certificate.js";
import type { MeshTrust } from "../../src/ca/core/bundle.js";
import type { CommitteeMember } from "../../src/ca/core/committee-list.js";
import type { DeviceKey } from "../../src/base/encoding/cose-key.js";
import { decodeDrlProof } from "../../src/ca/core/drl.js";
import { HeadMemory } from "../../src/ca/core/head-memory.js";
import { type EnrolRequest, REQUEST_KIND, requestedCertificate, signRequest } from "../../src/ca/core/request.js";
import { type Accepted, verifyPresentation } from "../../src/ca/core/verify.js";
import type { Agent } from "../../src/device/agent.js";
import type { DeviceIdentity } from "../../src/ca/client/provisioning/identity.js";
import { type SealedKeystore, readDelivery } from "../../src/ca/client/provisioning/keystore.js";
import { initDevice, openDevice } from "../../src/device/open.js";
import type { Provisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { readProvisioning } from "../../src/device/store.js";
import { type Client, createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { RemoteError } from "../../src/base/net/error-body.js";
import { type DeviceLot, provisionBatch, range, writeProvisioning } from "../../src/fleet/factory.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { LOCAL_PARAMETERS } from "../../src/committee/client/parameters.js";
import {
  type FleetPolicy,
  type Registered,
  nextBase,
  registerFleet,
  uploadChannelKeys,
} from "../../src/fleet/registrar.js";
import { type PartialAnswer, decodePartialAnswer } from "../../src/committee/core/api.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { LIGHT_KDF, openSealer } from "../../src/base/runtime/sealed-file.js";
import { COSE_ALG, JOIN_METHOD } from "../../src/base/statements/cose.js";
import type { ScenarioMesh } from "./harness.js";
import { PASSPHRASE, eventually } from "./waiting.js";

export const checks = { bls: blstBls, device: nativeSignatures };
export const SCOPE = "grp:city/lamps";

const POLICY: FleetPolicy = {
  scopes: [SCOPE],
  maximumLifetime: 86_400,
  quota: 8,
  joinMethods: 0b111,
  graceSeconds: 3_600,
};

let batches = 0;

export interface Fleet extends Registered {
  readonly mesh: ScenarioMesh;
  /** Number of running validators that got the keys of devices which join by a pre-shared key. */
  readonly keysGiven: number;
}

/** Creates devices and registers them as a fleet. Resolves when every running validator has read the registration. */
export async function makeFleet(
  mesh: ScenarioMesh,
  lots: readonly DeviceLot[],
  policy: Partial<FleetPolicy> = {},
  deviceClass = 0,
): Promise<Fleet> {
  const folder = join(mesh.folder, "registrar");
  const { endpoint } = mesh.ledger;
  batches += 1;
  const clients = await mesh.clients();
  const sealer = await openSealer(join(mesh.folder, "registrar-seal.json"), PASSPHRASE, LIGHT_KDF);
  const told = {
    mesh: mesh.mesh,
    periodSeconds: LOCAL_PARAMETERS.certificatePeriodSeconds,
    validators: clients.members.map((member) => member.endpoint),
  };
  const made = await provisionBatch(join(folder, `batch-${batches}`), {
    ...told,
    lots,
    base: await nextBase(mesh.ledger),
    deviceClass,
    scope: SCOPE,
    lifetimeSeconds: 3_600,
    accounts: clients.members.map(({ account }) => `0x${Buffer.from(account).toString("hex")}`),
    devicePassphrase: PASSPHRASE,
    sealer,
    deviceCost: LIGHT_KDF,
    // Creating a folder for each of many devices would take most of a test's time.
    ...(lots.some((lot) => "publicKeys" in lot && lot.publicKeys.length > 100) ? { deliveries: 0 } : {}),
  });
  const registered = await withSender(endpoint, mesh.registrar.privateKey, (sender) =>
    registerFleet(mesh.ledger, sender, made, { policy: { ...POLICY, ...policy } }),
  );
  const { batch } = registered;
  await writeProvisioning(batch.file, await batch.records(), batch.facts, told, range(batch.facts.deliveries));
  await untilRead(mesh, registered.receipt?.blockNumber ?? 0);
  await untilListed(clients.members, batch.facts.base + batch.facts.count - 1);
  const byKey = lots.some(({ join: method }) => method === "pre-shared-key");
  const uploads = byKey
    ? await uploadChannelKeys(mesh.ledger, clients, { wallet: mesh.registrar, sealer }, registered)
    : [];
  sealer.wipe();
  return { ...registered, mesh, keysGiven: uploads.filter(({ keys }) => keys > 0).length };
}

/** Resolves when all running validators have the events of a block. */
export async function untilRead(mesh: ScenarioMesh, block: number): Promise<void> {
  const running = mesh.validators.filter(({ isUp }) => isUp);
  await Promise.all(
    running.map((validator) =>
      eventually(`validator ${validator.place.number} has read block ${block}`, async () => {
        const { finalisedBlock } = await validator.health();
        return (finalisedBlock ?? 0) >= block ? true : undefined;
      }),
    ),
  );
}

/** Resolves when every available validator has a head whose list contains the device. */
async function untilListed(members: readonly CommitteeMember[], index: number): Promise<void> {
  const proven = async (member: CommitteeMember): Promise<true | undefined> => {
    const client = clientOf(member);
    try {
      const { body } = await client.request({ method: "GET", path: `${CA_PATH.drlProof}/${index}` });
      return decodeDrlProof(body).head.words > index / 256 ? true : undefined;
    } catch (error) {
      if (error instanceof RemoteError) throw error;
      return true;
    } finally {
      client.close();
    }
  };
  const reachable = members.filter(({ endpoint }) => endpoint !== "");
  await Promise.all(reachable.map((one) => eventually(`seat ${one.seat} has a head with ${index}`, () => proven(one))));
}

export interface Device {
  readonly path: string;
  readonly agent: Agent;
  readonly keystore: SealedKeystore;
}

/** Returns the factory's provisioning file for the device at a position of the batch. */
export function provisioningOf({ batch }: Fleet, position: number): Promise<Provisioning> {
  return readProvisioning(batch.file("devices", String(position), "provisioning.json"));
}

export async function openFrom(fleet: Fleet, position: number): Promise<Device> {
  const inDelivery = (name: string): string => fleet.batch.file("devices", String(position), name);
  const secret = await readDelivery(inDelivery, PASSPHRASE);
  const path = join(fleet.mesh.folder, `device-${fleet.batch.facts.base + position}`);
  await initDevice(path, PASSPHRASE, await provisioningOf(fleet, position), secret, { cost: LIGHT_KDF });
  return { path, ...(await openDevice(path, PASSPHRASE)) };
}

type Judgement = Accepted | { readonly accepted: false; readonly code: string };

/** A verifier with a bundle and a clock, without a network. */
export class OfflineVerifier {
  readonly #trust: MeshTrust;
  readonly #memory = new HeadMemory(undefined, () => undefined);

  constructor(trust: MeshTrust) {
    this.#trust = trust;
  }

  /** Verifies the response of `present` to a challenge. @returns the accepted facts, or the refusal's code */
  async judge(present: (challenge: Uint8Array) => Promise<Uint8Array>, scope = SCOPE): Promise<Judgement> {
    const challenge = new Uint8Array(randomBytes(32));
    // Read the clock afterwards: on a lossy network, the answer can take longer than the tolerated skew.
    const presentation = await present(challenge);
    return this.judgeAt(Math.floor(Date.now() / 1000), challenge, presentation, scope);
  }

  /** Verifies an existing presentation at a given time. */
  judgeAt(now: number, challenge: Uint8Array, presentation: Uint8Array, scope = SCOPE): Judgement {
    const verdict = verifyPresentation({
      trust: this.#trust,
      presentation,
      challenge,
      scope,
      now,
      memory: this.#memory,
      checks,
    });
    return verdict.accepted ? verdict : { accepted: false, code: verdict.refusal.code };
  }
}

/** The fields of a certificate that a device requests. */
export interface Order {
  readonly provisioning: Provisioning;
  readonly identity: DeviceIdentity;
  /** The key to be certified. */
  readonly key?: DeviceKey;
  readonly k?: number;
  readonly notBefore: number;
  readonly period?: number;
}

/**
 * Waits for the next certificate period if the current one ends within `seconds`. Serials begin anew in each period, so
 * a test that asks twice for one serial has to stay within it.
 */
export async function stayInPeriod(seconds: number): Promise<void> {
  const period = 1_000 * LOCAL_PARAMETERS.certificatePeriodSeconds;
  const left = (): number => period - (Date.now() % period);
  while (left() <= 1_000 * seconds) await new Promise((resolve) => setTimeout(resolve, left()));
}

/** Returns the request for a certificate over a connection. */
export function requestOf(
  { provisioning, identity, key, k, notBefore, period }: Order,
  channelBinding: Uint8Array,
): EnrolRequest {
  const { index, scope, lifetimeSeconds, periodSeconds, enrolment } = provisioning;
  return {
    kind: REQUEST_KIND.enrol,
    index,
    period: period ?? Math.floor(notBefore / periodSeconds),
    k: k ?? 0,
    notBefore,
    expires: notBefore + lifetimeSeconds,
    scope,
    key: key ?? identity.key,
    algorithm: COSE_ALG.bls,
    channelBinding,
    csr: undefined,
    keyProof: undefined,
    enrolment,
    joinMethod: JOIN_METHOD.identityKey,
  };
}

/** Returns the bytes that the swarm signs for a request. */
export function messageOf(
  order: Order,
  trust: MeshTrust,
): { readonly message: Uint8Array; readonly payload: Uint8Array } {
  const { generation, externalAad } = trust;
  const { meshId, enrolment } = order.provisioning;
  const from = { meshId, generation, deviceClass: enrolment.deviceClass };
  const payload = certificatePayload(requestedCertificate(requestOf(order, new Uint8Array(32)), from));
  return { payload, message: certificateToSign(COSE_ALG.bls, externalAad, payload) };
}

export function clientOf(member: CommitteeMember): Client {
  return createClient({ endpoint: parseEndpoint(member.endpoint), trust: { kind: "pin", pin: member.tlsPin } });
}

/** Returns the response of a validator, and repeats the request while it is overloaded. */
export async function patiently<T>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if ((error as { code?: string }).code !== "overloaded") throw error;
      const { retryAfter = 1 } = error as { retryAfter?: number };
      await new Promise((resolve) => setTimeout(resolve, 1000 * retryAfter));
    }
  }
}

/** Requests a validator's partial signature. @throws RemoteError if it refuses */
export function askOne(member: CommitteeMember, order: Order, trust: MeshTrust): Promise<PartialAnswer> {
  return patiently(() => askOnce(member, order, trust));
}

async function askOnce(member: CommitteeMember, order: Order, trust: MeshTrust): Promise<PartialAnswer> {
  const client = clientOf(member);
  try {
    const body = (binding: Uint8Array): Promise<Uint8Array> =>
      signRequest(requestOf(order, binding), order.identity, trust.externalAad);
    return decodePartialAnswer((await client.request({ method: "POST", path: CA_PATH.issue, body })).body);
  } finally {
    client.close();
  }
}
