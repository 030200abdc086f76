/** Every program that takes trust bundles from others, behind one interface. Each offer is made after a restart. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { openVerifier } from "../../../../src/api/device.js";
import * as library from "../../../../src/api/verify.js";
import { Refusal } from "../../../../src/base/encoding/refusal.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { trustUnderLedger } from "../../../../src/ca/client/ledger-trust.js";
import {
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
} from "../../../../src/ca/core/attestation-record.js";
import { type MeshTrust, decodeBundle } from "../../../../src/ca/core/bundle.js";
import { certificatePayload, certificateToSign, encodeCertificate } from "../../../../src/ca/core/certificate.js";
import { decodeDrlProof, drlHeadToSign, encodeDrlProof, encodeSignedDrlHead } from "../../../../src/ca/core/drl.js";
import { authorityToSign, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { GatewayRoots } from "../../../../src/coap/gateway-roots.js";
import { GatherError } from "../../../../src/committee/core/gather.js";
import { isSameKeys, keysOf } from "../../../../src/committee/core/succession.js";
import { keepAuthority } from "../../../../src/device/certificates/x509-files.js";
import type { DeviceStore } from "../../../../src/device/store.js";
import { judgeBundle } from "../../../../src/explorer/web/judge-bundle.js";
import { meshOf } from "../../../../src/explorer/web/judge-evidence.js";
import { policyDigest } from "../../../../src/attestation/evidence/policy.js";
import { ENCODED_POLICY, SAMPLE_POLICY } from "../../../attestation/sample-policy.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../../cli/in-process.js";
import { PASSPHRASE, makeDevice, openTestDevice } from "../../../device/device-fixture.js";
import { type TestMesh, checks } from "../../../device/mesh-fixture.js";
import {
  NOW,
  certificateFields,
  ed25519Holder,
  externalAad,
  hex,
  listProof,
  revocations,
  seed,
  signedMessage,
} from "../fixtures.js";
import { group } from "../roots/root-world.js";
import type { Group, ServedMesh } from "./served-mesh.js";

export interface Verifier {
  /** Offers a bundle. Fails unless the verifier then accepts the signatures of `signer`. */
  offer(bundle: Uint8Array, signer: Group): Promise<void>;
  /** Has the verifier's owner confirm a recovery. */
  recover(bundle: Uint8Array, fingerprint: Uint8Array): Promise<void>;
}

export interface VerifierKind {
  readonly name: string;
  /** Returns a verifier that knows the mesh as it is now. */
  readonly open: (mesh: ServedMesh, devices: TestMesh) => Promise<Verifier>;
  /** Whether it reads the current keys from the ledger, so that it needs no owner to accept a recovery. */
  readonly readsLedger?: boolean;
  /** Whether it uses nothing of a bundle but the newest keys and their committee list. */
  readonly usesOnlyKeys?: boolean;
}

type Start = "bundle" | "delivery";

function expectAccepted(trust: MeshTrust | undefined, { generation, keys }: Group): void {
  if (trust !== undefined && isSameKeys(keysOf(generation, trust, NOW), keys)) return;
  throw new Refusal("bad-signature", "the verifier trusts other keys");
}

/** Builds a verifier from a function that takes a bundle and returns the trust in force. */
async function verifierOf(
  mesh: ServedMesh,
  start: Start,
  take: (bundle: Uint8Array, recovered?: Uint8Array) => Promise<MeshTrust | undefined>,
): Promise<Verifier> {
  if (start === "bundle") await take(await mesh.bundle());
  return {
    offer: async (bundle, signer) => expectAccepted(await take(bundle), signer),
    recover: async (bundle, fingerprint) => void (await take(bundle, fingerprint)),
  };
}

/** A verifier that starts with a bundle has a delivery of a released version, which names no group keys. */
function deliveryFor(mesh: ServedMesh, start: Start) {
  const { groupKeys, registry, revocationList, ...released } = mesh.delivery();
  return start === "bundle" ? released : { ...released, groupKeys, registry, revocationList };
}

export async function deviceFolder(mesh: ServedMesh, devices: TestMesh, start: Start): Promise<string> {
  const { agent, path } = await makeDevice(devices, { changes: deliveryFor(mesh, start) });
  if (start === "bundle") await agent.adoptBundle(await mesh.bundle());
  await agent.close();
  return path;
}

/** Whether a device writes `ca.crt` when it is served the CA certificate that `signer` makes for a bundle. */
async function takesAuthority(store: DeviceStore, trust: MeshTrust, bundle: Uint8Array, signer: Group) {
  const tbs = authorityToSign(decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array);
  const served = signedBySwarm(tbs, signer.sign(tbs));
  const fetch = () => Promise.reject(new GatherError(0, 1, []));
  await store.savePemFile("ca", undefined);
  await keepAuthority(store, { trust, introducedAuthorities: [served], fetch }, checks.device, NOW, undefined);
  return (await store.pemFile("ca")) !== undefined;
}

/** An agent also accepts a signer by making it the trust anchor of the device's TLS software. */
async function agentOf(mesh: ServedMesh, devices: TestMesh, start: Start): Promise<Verifier> {
  const path = await deviceFolder(mesh, devices, start);
  async function adopt(bundle: Uint8Array, signer?: Group, recovered?: Uint8Array): Promise<void> {
    const { agent, store } = await openTestDevice(devices, path);
    try {
      await agent.adoptBundle(bundle, recovered);
      if (signer === undefined || (await takesAuthority(store, agent.trust as MeshTrust, bundle, signer))) return;
      expectAccepted(agent.trust, signer);
    } finally {
      await agent.close();
    }
  }
  return { offer: adopt, recover: (bundle, fingerprint) => adopt(bundle, undefined, fingerprint) };
}

async function gatewayOf(mesh: ServedMesh, devices: TestMesh, start: Start): Promise<Verifier> {
  const path = join(await scratchFolder(), "bundle.cbor");
  const { meshId, rootCertificate } = mesh.world.mesh;
  const first = { ...(start === "delivery" && mesh.delivery()), meshId, rootCertificate };
  return verifierOf(mesh, start, async (bundle, recovered) => {
    const roots = await GatewayRoots.open(first, path, devices.clock);
    await roots.adopt(bundle, recovered);
    return roots.trust;
  });
}

function libraryOf(mesh: ServedMesh, start: Start): Promise<Verifier> {
  const pins = start === "bundle" ? { rootFingerprint: mesh.world.rootFingerprint } : mesh.delivery();
  let stored: Uint8Array | undefined;
  return verifierOf(mesh, start, async (bundle, recovered) => {
    const next = library.nextBundle(stored, bundle, { ...pins, recovered, now: NOW }, checks);
    stored = next.bundle;
    return next.trust;
  });
}

async function folderOf(mesh: ServedMesh): Promise<Verifier> {
  const [folder, { rootFingerprint }] = [await scratchFolder(), mesh.world];
  return verifierOf(mesh, "bundle", async (bundle, recovered) => {
    return (await openVerifier(folder, { rootFingerprint, bundle, recovered, now: NOW })).trust;
  });
}

function certificateBy({ generation, sign }: Group): Uint8Array {
  const payload = certificatePayload(certificateFields({ generation }));
  return encodeCertificate(COSE_ALG.eddsa, payload, sign(certificateToSign(COSE_ALG.eddsa, externalAad, payload)));
}

const { head, ...proof } = decodeDrlProof(listProof({ algorithm: COSE_ALG.eddsa }));
const DOMAINS = { externalAad, revocations };

/** Commands that verify, each with the options and an object for which it exits with 0 if it trusts the signer. */
const COMMANDS = {
  "cert verify": { options: ["--no-revocation"], objectBy: certificateBy },
  "message verify": {
    options: ["--offline", "--audience", "telemetry", "--scope", "geo:u33db"],
    objectBy(signer: Group) {
      const signature = signer.sign(drlHeadToSign(COSE_ALG.eddsa, head, DOMAINS));
      const drlProof = encodeDrlProof({ ...proof, head, signature });
      return signedMessage({ certificate: certificateBy(signer), drlProof });
    },
  },
  "drl show": {
    options: [],
    objectBy: ({ secret }: Group) =>
      encodeSignedDrlHead({
        head,
        bls: blstBls.sign(secret, drlHeadToSign(COSE_ALG.bls, head, DOMAINS)),
        ed25519: null,
      }),
  },
  "attest verify": {
    options: ["--device", "1"],
    objectBy({ generation, secret }: Group) {
      const verdict = {
        reason: 0,
        detail: "",
        measurements: seed("measured"),
        kind: 1,
        policy: policyDigest(ENCODED_POLICY),
      } as const;
      const subject = { index: 1, key: ed25519Holder().key, nonce: seed("nonce"), issued: NOW, expires: NOW + 60 };
      const payload = attestationPayload({ ...verdict, ...subject, generation });
      return encodeAttestationRecord(payload, blstBls.sign(secret, attestationToSign(externalAad, payload)));
    },
  },
};

async function succeed(words: readonly string[]): Promise<void> {
  const { code, stderr } = await swarmkeepInProcess([...words, "--json"], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
  if (code !== 0) throw Object.assign(new Error(stderr), { code: /"code": ?"([^"]+)"/.exec(stderr)?.[1] });
}

/** Returns a verifier that runs commands with the global and trust options in `words`. */
export async function commandsWith(words: readonly string[], command: keyof typeof COMMANDS): Promise<Verifier> {
  const folder = await scratchFolder();
  const [bundlePath, objectPath] = [join(folder, "bundle.cbor"), join(folder, "object")];
  await writeFile(join(folder, "policy"), SAMPLE_POLICY);
  const policy = command === "attest verify" ? ["--policy", join(folder, "policy")] : [];
  async function run(bundle: Uint8Array, ...given: string[]): Promise<void> {
    await writeFile(bundlePath, bundle);
    await succeed([...given, "--bundle", bundlePath, ...words]);
  }
  return {
    async offer(bundle, signer) {
      await writeFile(objectPath, await COMMANDS[command].objectBy(signer));
      await run(bundle, ...command.split(" "), objectPath, ...COMMANDS[command].options, ...policy);
    },
    recover: (bundle, fingerprint) => run(bundle, "cert", "recover", "--fingerprint", hex(fingerprint)),
  };
}

async function commandOf(mesh: ServedMesh, command: keyof typeof COMMANDS): Promise<Verifier> {
  const words = ["--data", await scratchFolder(), "--root", hex(mesh.world.rootFingerprint)];
  const verifier = await commandsWith(words, command);
  await verifier.offer(await mesh.bundle(), mesh.group);
  return verifier;
}

async function recoverDevice(path: string, bundle: Uint8Array, fingerprint: Uint8Array): Promise<void> {
  const file = join(await scratchFolder(), "bundle.cbor");
  await writeFile(file, bundle);
  await succeed(["device", "recover", "--data", path, "--bundle", file, "--fingerprint", hex(fingerprint)]);
}

async function onDevice(mesh: ServedMesh, devices: TestMesh, start: Start, ...more: string[]): Promise<Verifier> {
  const path = await deviceFolder(mesh, devices, start);
  const { offer } = await commandsWith(["--data", path, ...more], "message verify");
  return { offer, recover: (bundle, fingerprint) => recoverDevice(path, bundle, fingerprint) };
}

const noOwner = (): Promise<void> => Promise.reject(new Error("this verifier has no owner"));

function explorerOf(mesh: ServedMesh): Verifier {
  return {
    async offer(bundle) {
      const { chainId, meshId, anchor, registry, revocationList } = mesh.delivery();
      const generations = Array.from({ length: mesh.group.generation }, (_, i) => {
        const { generation, keys } = group(mesh.group.generation - i);
        const since = mesh.world.projection.successions.get(BigInt(generation))?.since;
        const office = { hash: "0x", block: 1, time: 1 };
        const handover = since === undefined ? {} : { since: Number(since) };
        return { generation, bls: hex(keys.bls), ed25519: hex(keys.ed25519), office, ...handover };
      });
      const trust = {
        chainId: String(chainId),
        meshId: hex(meshId),
        anchor: hex(anchor),
        registry: hex(registry),
        revocationList: hex(revocationList),
        rootKey: hex(mesh.world.root.key.bytes),
        firstRootKey: hex(mesh.world.first.key.bytes),
        ...(mesh.world.root !== mesh.world.first && { laterRoot: hex(sha256(mesh.world.root.certificate)) }),
        generations,
      };
      const standing = { block: 1, keys: "in-force", epoch: 1, committee: [] } as const;
      const { outcome, code, words } = judgeBundle(bundle, { standing, trust, mesh: meshOf(trust), time: NOW });
      if (outcome !== "accepted") throw Object.assign(new Error(words), { code });
    },
    recover: noOwner,
  };
}

function ledgerClientOf(mesh: ServedMesh): Verifier {
  return {
    offer: async (bundle, signer) =>
      expectAccepted(trustUnderLedger(bundle, mesh.delivery(), mesh.group, checks), signer),
    recover: noOwner,
  };
}

/** The verifiers, in groups that share their code or the source of their keys. */
export const PROGRAMS: readonly (readonly VerifierKind[])[] = [
  [{ name: "an agent", open: (mesh, devices) => agentOf(mesh, devices, "bundle") }],
  [{ name: "an agent as delivered", open: (mesh, devices) => agentOf(mesh, devices, "delivery") }],
  [
    { name: "a CoAP gateway", open: (mesh, devices) => gatewayOf(mesh, devices, "bundle") },
    { name: "a CoAP gateway as delivered", open: (mesh, devices) => gatewayOf(mesh, devices, "delivery") },
  ],
  [
    { name: "the library", open: (mesh) => libraryOf(mesh, "bundle") },
    { name: "the library with a provisioning file", open: (mesh) => libraryOf(mesh, "delivery") },
    { name: "the library with a folder", open: folderOf },
  ],
  [
    ...(Object.keys(COMMANDS) as (keyof typeof COMMANDS)[]).map((command) => ({
      name: `\`${command}\``,
      open: (mesh: ServedMesh) => commandOf(mesh, command),
    })),
    { name: "a command in a device's folder", open: (mesh, devices) => onDevice(mesh, devices, "bundle") },
    { name: "a command in a delivered folder", open: (mesh, devices) => onDevice(mesh, devices, "delivery") },
    {
      name: "a command with --root in a device's folder",
      open: (mesh, devices) => onDevice(mesh, devices, "bundle", "--root", hex(mesh.world.rootFingerprint)),
    },
  ],
  [
    { name: "the explorer", open: async (mesh) => explorerOf(mesh), readsLedger: true },
    {
      name: "a client of the ledger",
      open: async (mesh) => ledgerClientOf(mesh),
      readsLedger: true,
      usesOnlyKeys: true,
    },
  ],
];
