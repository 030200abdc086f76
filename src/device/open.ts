/**
 * Opens the agent with the usual implementations: sealed files for keys, TLS for the network, native code if available.
 */
import type { DeviceKey } from "../base/encoding/cose-key.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { type DeviceSignatures } from "../base/encoding/signatures.js";
import { type Bls, nobleBls } from "../base/crypto/bls.js";
import { createClient } from "../base/net/client.js";
import { parseEndpoint } from "../base/net/endpoint.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { SwarmkeepError, hasCode, isUnwritable } from "../base/runtime/errors.js";
import { type Agent, type AgentOptions, createAgent } from "./agent.js";
import { decodeCertificate } from "../ca/core/certificate.js";
import { completeProvisioning } from "../ca/client/provisioning/early-delivery.js";
import type { EvidenceSettings } from "../attestation/client/collectors/settings.js";
import {
  type DeviceSecret,
  type SealedKeystore,
  type KeystoreContent,
  writeKeystore,
  manifestKeyOf,
  openSealedKeystore,
  type KeystoreOptions,
} from "../ca/client/provisioning/keystore.js";
import { placeOfKey } from "./machine/key-place.js";
import { type GivenChoices, MachineChoices, loadSettings } from "./machine/machine-choices.js";
import { withTpm } from "./machine/tpm-keystore.js";
import type { Nearby } from "./nearby/nearby.js";
import type { Transport } from "./mesh/transport.js";
import type { Provisioning } from "../ca/client/provisioning/provisioning.js";
import { type DeviceStore, createDeviceStore, openDeviceStore } from "./store.js";
import type { SigningChecks } from "./mesh/swarm-signing.js";

/**
 * HTTP over TLS 1.3.
 * @example
 * ```ts
 * const client = tlsTransport("127.0.0.1:7443", { kind: "unverified" }); // connects with its first request
 * client.close(); // => undefined
 * ```
 */
export const tlsTransport: Transport = (endpoint, trust, credentials) =>
  createClient({ endpoint: parseEndpoint(endpoint), trust, ...(credentials && { credentials }) });

/**
 * Native BLS if its library loads on this machine, otherwise the portable implementation.
 * @example
 * ```ts
 * const { bls } = await loadChecks();
 * const secretKey = new Uint8Array(32).fill(1);
 * bls.verify(bls.publicKey(secretKey), message, bls.sign(secretKey, message)); // => true
 * ```
 */
export async function loadChecks(device: DeviceSignatures = nativeSignatures): Promise<SigningChecks> {
  const bls: Bls = await import("../base/runtime/blst.js").then(
    ({ blstBls }) => blstBls,
    () => nobleBls,
  );
  return { bls, device };
}

/**
 * Creates a device's data folder from its factory delivery, or completes one whose delivery was copied before its batch
 * was registered.
 * @throws SwarmkeepError `device-exists`, `wrong-device-key`, and those of data folders
 * @example
 * ```ts
 * await initDevice(folder, passphrase, provisioning, secret);
 * (await readDeviceFiles(folder)).provisioning.index; // => 257
 * ```
 */
export async function initDevice(
  path: string,
  passphrase: string,
  provisioning: Provisioning,
  secret: DeviceSecret,
  options?: KeystoreOptions,
): Promise<void> {
  await createDevice(path, passphrase, provisioning, { ...options, secret });
}

/** Like `initDevice`, but also supports hardware token keys and one-time enrolment codes. */
export async function createDevice(
  path: string,
  passphrase: string,
  provisioning: Provisioning,
  content: KeystoreContent,
): Promise<void> {
  const key = content.secret === undefined ? content.token?.key : manifestKeyOf(content.secret);
  if (key === undefined || !isSameKey(key, provisioning.enrolment.key)) {
    throw new SwarmkeepError("the device's key does not match its provisioning file", {
      kind: "usage",
      code: "wrong-device-key",
      advice: "Use the provisioning file and the key of the same device.",
      details: { index: provisioning.index },
    });
  }
  if (await completeProvisioning(path, provisioning)) return;
  const store = await createDeviceStore(path, provisioning, (folder) => writeKeystore(folder, passphrase, content));
  await store.close();
}

export interface OpenOptions extends Pick<AgentOptions, "onWarning" | "mirrors"> {
  /** Replaces the stored settings for collecting evidence. A device without stored settings uses its TPM. */
  readonly evidence?: EvidenceSettings | undefined;
  /** Interfaces on which it asks for validators and neighbours, as for `openNearby`; by default none. */
  readonly discover?: readonly string[] | undefined;
  /**
   * Opens a folder that another process uses, such as `device run`, instead of failing with `folder-locked`. Use the
   * agent only for joint shards then.
   */
  readonly mayShare?: boolean;
}

/**
 * Lets an agent ask local networks for validators and neighbours. Nothing is sent until the agent needs them.
 * @param interfaces names or addresses; `all` for every one except loopback
 * @throws SwarmkeepError `bad-interface`
 * @example
 * ```ts
 * const nearby = await openNearby(store.provisioning, ["127.0.0.1"]);
 * const own = await createAgent({ store, keystore, nearby, transport: nearby.transport, checks: await loadChecks() });
 * own.provisioning.index; // => 257
 * ```
 */
export async function openNearby({ meshId }: Provisioning, interfaces: readonly string[]): Promise<Nearby> {
  const { openLocalNetwork } = await import("./nearby/local-network.js");
  return openLocalNetwork(interfaces, meshId);
}

/**
 * Lets the agent collect evidence as the device's folder describes. The keystore then finds the device's key in its TPM too, if it
 * has one there; such a key cannot be exported for TLS (`key-in-tpm`).
 * @example
 * ```ts
 * const machine = withStoredEvidence(store, keystore);
 * const own = await createAgent({ store, ...machine, transport: tlsTransport, checks: await loadChecks() });
 * own.provisioning.index; // => 257
 * ```
 */
export function withStoredEvidence(
  store: DeviceStore,
  sealed: SealedKeystore,
): { readonly keystore: SealedKeystore } & Required<Pick<AgentOptions, "evidence" | "onIssued">> {
  return withChoices(store, sealed, new MachineChoices(store.folder));
}

function withChoices(
  store: DeviceStore,
  sealed: SealedKeystore,
  choices: MachineChoices,
): ReturnType<typeof withStoredEvidence> {
  const cache = store.folder.file("collateral.cbor");
  return {
    keystore: withTpm(sealed, choices),
    evidence: async (activate) =>
      (await loadSettings()).machineEvidence(await choices.evidence(), sealed.identity, activate, cache),
    async onIssued(key) {
      // Until the new certificate is stored, the device needs the settings with which it finds the present key.
      if (choices.hasNewEvidence() && (await leavesTpm(store, key, choices))) return;
      await choices.keep(() => isInTpm(store, key, choices));
    },
  };
}

/**
 * Opens a device, for programs without their own keystore or transport.
 * @throws SwarmkeepError `no-device`, `wrong-passphrase`, `folder-locked`, and those of data folders
 * @example
 * ```ts
 * const opened = await openDevice(deviceFolder, passphrase);
 * opened.agent.provisioning.scope; // => "geo:u33d"
 * await opened.agent.close();
 * ```
 */
export async function openDevice(
  path: string,
  passphrase: string,
  options: OpenOptions = {},
): Promise<{ readonly agent: Agent; readonly keystore: SealedKeystore }> {
  const { agent, keystore, keepEvidence } = await openWithChoices(path, passphrase, options);
  await keepEvidence().catch(async (error: unknown) => {
    await agent.close();
    throw error;
  });
  return { agent, keystore };
}

export interface OpenedDevice {
  readonly agent: Agent;
  readonly keystore: SealedKeystore;
  readonly choices: MachineChoices;
  /** Why the folder could not be locked, with `mayOnlyRead`. The agent must then obtain no certificate. */
  readonly unwritable?: SwarmkeepError | undefined;
  /** Stores the given settings for evidence without a new certificate, or after one whose key has left the TPM. */
  readonly keepEvidence: () => Promise<void>;
}

export interface ChosenOptions extends OpenOptions, GivenChoices {
  /** Opens a folder on a full or read-only disk without its lock, instead of failing. */
  readonly mayOnlyRead?: boolean;
}

/**
 * Opens a device as `openDevice` does, but stores `evidence` and `tpm` only with the next certificate.
 * @param replaced for tests
 */
export async function openWithChoices(
  path: string,
  passphrase: string,
  { evidence, tpm, discover, mirrors, onWarning, mayShare = false, mayOnlyRead = false }: ChosenOptions,
  replaced: Partial<AgentOptions> = {},
): Promise<OpenedDevice> {
  let unwritable: SwarmkeepError | undefined;
  const store = await openDeviceStore(path).catch((error: unknown) => {
    if (mayOnlyRead && error instanceof SwarmkeepError && isUnwritable(error)) unwritable = error;
    else if (!mayShare || !hasCode(error, "folder-locked")) throw error;
    return openDeviceStore(path, { isShared: true });
  });
  try {
    const choices = new MachineChoices(store.folder, { evidence, tpm });
    const machine = withChoices(store, await openSealedKeystore(store.folder, passphrase), choices);
    const { keystore } = machine;
    if (tpm === true && keystore.tokenKey !== undefined) throw tokenInUse();
    const nearby = discover && (await openNearby(store.provisioning, discover));
    const transport = nearby?.transport ?? tlsTransport;
    const checks = await loadChecks();
    const agent = await createAgent({ store, ...machine, transport, nearby, mirrors, onWarning, checks, ...replaced });
    const keepEvidence = async (): Promise<void> => {
      if (evidence === undefined) return;
      const key = (await agent.certificate().catch(() => undefined))?.key;
      await choices.keepEvidence(async () => key !== undefined && isInTpm(store, key, choices));
    };
    return { agent, keystore, choices, unwritable, keepEvidence };
  } catch (error) {
    await store.close();
    throw error;
  }
}

async function isInTpm({ folder }: DeviceStore, key: DeviceKey, choices: MachineChoices): Promise<boolean> {
  return (await placeOfKey(folder.path, key, choices)).place === "tpm";
}

/** Returns whether the stored certificate is for the key in the TPM, and `key` is elsewhere. */
async function leavesTpm(store: DeviceStore, key: DeviceKey, choices: MachineChoices): Promise<boolean> {
  if (await isInTpm(store, key, choices)) return false;
  // An enrolment also replaces a damaged certificate.
  const present = await store.certificate().catch(() => undefined);
  return present !== undefined && isInTpm(store, decodeCertificate(present).key, choices);
}

function tokenInUse(): SwarmkeepError {
  return new SwarmkeepError("this device's key is in a token, and cannot move to the TPM", {
    kind: "usage",
    code: "key-in-token",
    advice: "Leave out --tpm.",
  });
}
