/** Values that examples of the package's functions use without declaring them. */
import { X509Certificate, createHmac } from "node:crypto";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { presentToVerifier } from "../../src/attestation/core/anonymous/anonymous-presentation.js";
import {
  commitmentsPayload,
  commitmentsToSign,
  encodeDisclosure,
} from "../../src/attestation/core/anonymous/claim-disclosure.js";
import * as verify from "../../src/api/verify.js";
import { openCustodyKeys } from "../../src/api/keys.js";
import { LIGHT_KDF, openSealer } from "../../src/base/runtime/sealed-file.js";
import { encodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import * as shards from "../../src/api/shards.js";
import * as fixtures from "../ca/core/fixtures.js";
import { Dealer, POLICY, random } from "../attestation/anonymous/dealer.js";
import { PASSPHRASE, keySecret, makeDevice } from "../device/device-fixture.js";
import { tokenWithCode } from "../device/joining/tokens.js";
import { startTlsMesh } from "../device/tls-mesh.js";
import { TestMesh } from "../device/mesh-fixture.js";
import { PASSPHRASE as CLIENT_PASSPHRASE, keysClient, startCustodians } from "../custody/client/custodian-servers.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { sampleTerms } from "../shards/keys/fuzz-targets.js";
import { jointValues } from "./vectors/joint-values.js";

const { NOW, checks, externalAad, meshId, seed } = fixtures;
const bls = -65_601;
const eddsa = -8;

const signByGroup = (message: Uint8Array): Uint8Array => fixtures.groupSign(eddsa, message);
const signByBls = (message: Uint8Array): Uint8Array => fixtures.groupSign(bls, message);

/** A mesh, a device with its certificate, and the data of a verifier. */
export async function verifyValues(): Promise<Record<string, unknown>> {
  const now = NOW;
  const device = fixtures.ed25519Holder();
  const account = seed("account").slice(12);
  const trust = { ...fixtures.trust, meshId };
  const fields = fixtures.certificateFields();
  const certificate = fixtures.issue({}, eddsa);
  const drlProof = fixtures.listProof({ algorithm: eddsa });
  const challenge = seed("challenge");
  const shown = { certificate, drlProof, challenge, audience: "gate 7", externalAad };
  const root = await fixtures.makeRoot();
  const crossCertificate = await fixtures.makeCrossCertificate(root);
  const committee = {
    generation: 1,
    epoch: 1,
    tick: 1,
    issued: now,
    members: [1, 2, 3, 4].map((seat) => ({
      seat,
      account: Uint8Array.from(account).fill(seat, 0, 1),
      endpoint: `validator-${seat}.example:7443`,
      tlsPin: seed(`pin ${seat}`),
      scope: "geo:u33",
      blsKey: trust.keys.bls,
      ed25519Key: trust.keys.ed25519,
    })),
  };
  const payload = verify.committeeListPayload(committee);
  const committeeList = verify.encodeCommitteeList(
    payload,
    signByBls(verify.committeeListToSign(externalAad, payload)),
  );
  const entry = { index: 256, salt: seed("salt"), key: device.key, deviceClass: 0 };
  const tree = new verify.ManifestTree(verify.manifestLeaf(entry));
  const { index: _, ...listed } = entry;
  const batch = { fleetId: 1, batch: 0, root: tree.root(), base: 256, count: 1 };
  const enrolment = { ...batch, ...listed, path: tree.path(0) };
  const authority = verify.meshAuthority(fixtures.facts);
  const list = { number: 7, base: undefined, thisUpdate: now, nextUpdate: now + 900, entries: [] };
  const member = fixtures.memberFields();
  const session = { audience: "gate 7", sessionKey: seed("session key"), challenge };
  const opening = { salt: new Uint8Array(16), name: "secureBoot", value: Uint8Array.of(1) };
  const subject = {
    generation: 1,
    index: 256,
    key: device.key,
    kind: 1,
    policy: POLICY,
    issued: now,
    expires: now + 3_600,
  };
  const committed = commitmentsPayload(subject, [opening]);
  return {
    disclosure: encodeDisclosure(committed, signByBls(commitmentsToSign(externalAad, committed)), [opening]),
    anonymous: { ...session, policy: POLICY, presentation: presentToVerifier(new Dealer().held(), session, random) },
    now,
    meshId,
    trust,
    checks,
    account,
    device,
    fields,
    certificate,
    drlProof,
    challenge,
    root,
    crossCertificate,
    committee,
    committeeList,
    enrolment,
    member,
    signByGroup,
    signByBls,
    message: seed("message"),
    head: verify.decodeDrlProof(drlProof).head,
    presentation: await verify.makePresentation({ ...shown, ...device }),
    signedMessage: await fixtures.signedMessage(),
    gateway: fixtures.issue({ deviceClass: 2 }, eddsa),
    csr: await verify.makeCertificateRequest(
      { commonName: "lamp", key: device.key, names: ["lamp.example"] },
      async (toSign) => device.sign(toSign),
    ),
    request: {
      kind: 1,
      index: 256,
      period: 20_833,
      k: 0,
      notBefore: now,
      expires: now + 3_600,
      scope: "geo:u33",
      key: device.key,
      algorithm: eddsa,
      channelBinding: seed("connection"),
      csr: undefined,
      keyProof: undefined,
      enrolment,
      joinMethod: 1,
    },
    rootHolder: fixtures.rootHolder,
    facts: fixtures.facts,
    deviceCertificate: fixtures.signX509(verify.deviceCertificateToSign(fields, [], authority)),
    memberCertificate: fixtures.signX509(verify.memberCertificateToSign(member, authority)),
    crl: fixtures.signX509(verify.crlToSign(list, authority)),
    bundle: verify.encodeBundle({ root, crossCertificates: [crossCertificate], committeeList }),
    rootFingerprint: sha256(root),
    sha256,
    attested: {
      generation: 1,
      index: 256,
      key: device.key,
      kind: 1,
      reason: 0,
      detail: "",
      measurements: seed("measurements"),
      policy: POLICY,
      nonce: seed("nonce"),
      issued: now,
      expires: now + 86_400,
    },
    claim: {
      head: { head: verify.decodeDrlProof(drlProof).head, bls: new Uint8Array(96), ed25519: null },
      kind: 1,
      policyHash: seed("policy"),
      evidenceHash: seed("evidence"),
      recordHash: seed("record"),
      channelBinding: seed("connection"),
      identity: certificate,
    },
    map: { ...sampleTerms, validFrom: now, validUntil: now + 86_400 },
  };
}

/** An open device that is enrolled, and a device in `deviceFolder` that is not. */
export async function deviceValues(): Promise<Record<string, unknown>> {
  const mesh = await TestMesh.create(4);
  const secret = keySecret();
  const { agent, keystore, store } = await makeDevice(mesh, { secret });
  await agent.enrol({ x509: true, validators: [mesh.validator(1).endpoint] });
  const other = await makeDevice(mesh, { secret });
  await other.agent.close();
  const x509 = (await agent.tlsFiles())?.certificate ?? "";
  const listening = await startTlsMesh();
  return {
    token: encodeJoinToken(tokenWithCode(listening.mesh)),
    stop: listening.close,
    agent,
    keystore,
    store,
    secret,
    passphrase: PASSPHRASE,
    provisioning: store.provisioning,
    bundle: mesh.bundle,
    now: NOW,
    deviceFolder: other.path,
    socket: { authorized: true, getPeerCertificate: () => ({ raw: new X509Certificate(x509).raw }) },
    openSealer: (path: string, passphrase: string) => openSealer(path, passphrase, LIGHT_KDF),
    message: fixtures.seed("message"),
    signal: new AbortController().signal,
  };
}

/** A client of three custodians on loopback, which run until `stop` is called. */
export async function keysValues(): Promise<Record<string, unknown>> {
  const client = join(await scratchFolder(), "client");
  const { pin, close } = await keysClient(client);
  close();
  const servers = await startCustodians(await scratchFolder(), 3, [pin]);
  const custodians = servers.map(
    ({ identity, endpoint }) => `${Buffer.from(identity.pin).toString("hex")}@${endpoint}`,
  );
  const passphrase = CLIENT_PASSPHRASE;
  const keys = await openCustodyKeys(client, passphrase);
  const stop = async (): Promise<void> => {
    keys.close();
    for (const server of servers) await server.stop();
  };
  return { client, passphrase, custodians, keys, message: fixtures.seed("message"), stop };
}

/** A master, and one device with its shards as stored by holders. */
export async function shardsValues(): Promise<Record<string, unknown>> {
  const source = { mac: (message: Uint8Array) => createHmac("sha256", "master").update(message).digest(), close() {} };
  const context = { meshId: fixtures.meshId, device: 257, version: sampleTerms.version };
  const chain = await shards.nextChain(source, context.meshId, context.version);
  const sharing = { scheme: shards.SCHEME.shamir, threshold: 2, shards: 3 };
  const generated = await shards.generateDevice(context, { source, chain, sharing, oneTime: { count: 0, type: 1 } });
  const { entry, entryId } = generated;
  const tree = new shards.EntryTree(shards.entryLeaf(entry));
  const placed = shards.encodePlacedEntry({ entry, position: 0, count: 1, path: tree.path(0) });
  const objects = [{ id: entryId, bytes: placed }, ...generated.shards];
  return {
    source,
    context,
    entry,
    root: await shards.deviceRoot(source, context.meshId, context.device),
    seed: fixtures.seed("seed"),
    map: { ...sampleTerms, threshold: 2, shards: 3, root: tree.root() },
    joint: jointValues(),
    kept: new Map(objects.map(({ id, bytes }) => [shards.cidOf(id), bytes])),
  };
}
