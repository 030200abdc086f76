/**
 * The issuing path of one validator, assembled as in its daemon, and enrolment requests of a fleet. The state of the
 * ledger that requests depend on is proven once for many devices; here it is given.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { hexlify } from "ethers";

import { certificatePayload, certificateToSign, encodeCertificate } from "../../src/ca/core/certificate.js";
import { ManifestTree, manifestLeaf } from "../../src/ca/core/manifest.js";
import { ManifestNodes } from "../../src/ca/core/manifest-nodes.js";
import { type EnrolRequest, REQUEST_KIND, requestedCertificate, signRequest } from "../../src/ca/core/request.js";
import { bytesToNumberBE } from "../../src/base/crypto/bytes.js";
import { encodeScalar, g1 } from "../../src/base/crypto/group.js";
import { lagrangeAtZero } from "../../src/base/crypto/lagrange.js";
import type { MeshReader } from "../../src/ledger/mesh-reader.js";
import { type Parameters, Projection } from "../../src/ledger/projection.js";
import { TokenBuckets } from "../../src/base/net/token-buckets.js";
import { generateTlsKey, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { COSE_ALG, JOIN_METHOD } from "../../src/base/statements/cose.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import { IssuanceQueue } from "../../src/ca/node/issuing/queue.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { meshContext } from "../../src/committee/node/mesh-context.js";
import { Signer } from "../../src/committee/node/signing/signer.js";
import { type FinalisedBlock, SigningStatus } from "../../src/committee/node/signing-status.js";
import { WordProver } from "../../src/ca/node/issuing/word-prover.js";
import { type Holder, NOW, chainId, ed25519Holder, meshId, seed } from "../../test/ca/core/fixtures.js";
import { type SharedKeys, sharedKeys } from "../../test/custody/core/shared-key-fixture.js";
import { certifierOf } from "../../test/ca/node/issuing/certified-ledger.js";
import { withoutHandover } from "../../test/ca/node/replication/without-handover.js";
import { issue } from "../../src/ca/node/issuing/agent-requests.js";
import type { IssuingOptions } from "../../src/ca/node/issuing/issuing.js";

/** Devices of the batch; requests come in random order. */
const FLEET = 65_536;
const STRIDE = 40_503;
const SCOPE = "grp:city/lamps";
const GENERATION = 1;
const PERIOD_SECONDS = 86_400;
const LIFETIME_SECONDS = 3_600;

const address = (label: string): string => hexlify(seed(label).slice(12));
const addresses = {
  anchor: address("anchor"),
  registry: address("registry"),
  ceremony: address("ceremony"),
  groupKeys: address("group keys"),
  fleets: address("fleets"),
  revocations: address("revocations"),
  rotation: address("rotation"),
  shards: address("shards"),
  generations: address("generations"),
  recovery: address("recovery"),
  measurement: address("measurement"),
  reputation: address("reputation"),
  rewards: address("rewards"),
};
const finalised: FinalisedBlock = { number: 100, hash: "", parentHash: "", stateRoot: "", timestamp: NOW };
const binding = seed("tls-exporter");
const salt = seed("salt");

export interface IssuingValidator {
  /** Enrolment requests, each of a different device of one batch. */
  readonly requests: Uint8Array[];
  /** Renewal requests of the same devices, in the same order. */
  renewals(): Promise<Uint8Array[]>;
  /** Answers a request like the route. @param ahead the query parameter of this name */
  issue(request: Uint8Array, ahead?: string): Promise<Uint8Array>;
  /** Its share of the group key. */
  readonly share: Uint8Array;
  close(): Promise<void>;
}

/** @param x509Names DNS names in every request, which then asks for the X.509 form as well */
export async function openIssuingValidator(requests: number, x509Names?: readonly string[]): Promise<IssuingValidator> {
  const context = meshContext(meshId, chainId, addresses);
  const { members, tree } = makeFleet(requests);
  const keys = sharedKeys(7, "bench");
  const certify = await certifierOf({ bls: keys.bls.groupKey, ed25519: keys.ed25519.groupKey });
  const signingStatus = new SigningStatus(certify(projectionOf(tree)));
  const [g1, ed25519] = [keys.blsShares.get(1), keys.edShares.get(1)];
  if (g1 === undefined || ed25519 === undefined) throw new Error("seat 1 has no share");
  const pkcs8 = await generateTlsKey();
  signingStatus.silence = undefined;
  signingStatus.doubts = () => undefined;
  signingStatus.finalised = finalised;
  signingStatus.committee = {
    generation: GENERATION,
    epoch: 1,
    quorum: quorumOf(7),
    keys: { bls: keys.bls.groupKey, ed25519: keys.ed25519.groupKey, verificationKeys: [] },
    accounts: new Map(),
    blsKey: keys.bls,
    edKey: keys.ed25519,
  };
  signingStatus.signer = new Signer({
    seat: 1,
    shares: { g1, ed25519 },
    edKey: keys.ed25519,
    registrySeparator: context.separators.registry,
    identity: await tlsIdentity(pkcs8),
    bls: blstBls,
    nowMilliseconds: () => performance.now(),
    assertCanSign: () => undefined,
  });
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  const issued = await IssuedStore.open(join(folder, "issued"));
  const options: IssuingOptions = {
    context,
    signingStatus,
    issued,
    replication: withoutHandover(),
    inheritance: { learn: async () => undefined, recordReaches: Infinity },
    prover: new WordProver(provenReader, signingStatus, () => NOW),
    checks: { bls: blstBls, device: nativeSignatures },
    nodes: new ManifestNodes(),
    devices: new TokenBuckets({ perSecond: 1, burst: 16 }),
    queue: new IssuanceQueue({ fleetOf: () => 1n }),
    nowSeconds: () => NOW,
  };
  return {
    share: g1,
    issue: (request, ahead) => issue(options, request, { binding, device: undefined }, ahead),
    requests: await Promise.all(
      members.map((member) =>
        signRequest({ ...requestOf(member, tree), x509Names }, member.holder, context.separators.anchor),
      ),
    ),
    renewals: () =>
      Promise.all(members.map((member) => signedRenewal(member, tree, groupSecret(keys), context.separators.anchor))),
    async close() {
      await issued.close();
      await rm(folder, { recursive: true });
    },
  };
}

/** Proven state without revocations. */
const provenReader = {
  device: async () => undefined,
  revocationWords: async (words: readonly number[]) => words.map(() => ({ revoked: 0n, held: 0n })),
} as unknown as MeshReader;

interface FleetMember {
  readonly index: number;
  readonly holder: Holder;
}

/** A manifest of `FLEET` devices, of which only `active` have keys. */
function makeFleet(active: number): { members: FleetMember[]; tree: ManifestTree } {
  const leaves = new Uint8Array(32 * FLEET).fill(1);
  const members = Array.from({ length: active }, (_, i) => {
    const index = (i * STRIDE) % FLEET;
    const holder = ed25519Holder(`device ${index}`);
    leaves.set(manifestLeaf({ index, salt, key: holder.key, deviceClass: 0 }), 32 * index);
    return { index, holder };
  });
  return { members, tree: new ManifestTree(leaves) };
}

function signedRenewal(
  { index, holder }: FleetMember,
  tree: ManifestTree,
  secret: Uint8Array,
  externalAad: Uint8Array,
): Promise<Uint8Array> {
  const { enrolment: _, joinMethod: __, ...request } = requestOf({ index, holder }, tree);
  const from = { meshId, generation: GENERATION, deviceClass: 0 };
  const payload = certificatePayload(requestedCertificate(request, from));
  const signature = blstBls.sign(secret, certificateToSign(COSE_ALG.bls, externalAad, payload));
  const certificate = encodeCertificate(COSE_ALG.bls, payload, signature);
  return signRequest({ ...request, kind: REQUEST_KIND.renew, k: 1, certificate }, holder, externalAad);
}

/** The complete group key, which no member has. */
function groupSecret({ bls, blsShares }: SharedKeys): Uint8Array {
  const chosen = [...blsShares].slice(0, bls.t);
  const lambdas = lagrangeAtZero(
    chosen.map(([seat]) => seat),
    g1.order,
  );
  const sum = chosen.reduce((all, [, share], i) => all + bytesToNumberBE(share) * (lambdas[i] as bigint), 0n);
  return encodeScalar(sum % g1.order);
}

function requestOf({ index, holder: { key } }: FleetMember, tree: ManifestTree): EnrolRequest {
  const path = tree.path(index);
  const batch = { fleetId: 1, batch: 0, root: tree.root(), base: 0, count: FLEET, path };
  return {
    kind: REQUEST_KIND.enrol,
    index,
    period: Math.floor(NOW / PERIOD_SECONDS),
    k: 0,
    notBefore: NOW,
    expires: NOW + LIFETIME_SECONDS,
    scope: SCOPE,
    key,
    algorithm: COSE_ALG.bls,
    channelBinding: binding,
    csr: undefined,
    keyProof: undefined,
    enrolment: { ...batch, salt, key, deviceClass: 0 },
    joinMethod: JOIN_METHOD.identityKey,
  };
}

/** The validator's projection of the ledger: the mesh's parameters and one fleet. */
function projectionOf(tree: ManifestTree): Projection {
  const projection = new Projection();
  const policy = {
    scopes: [SCOPE],
    maximumLifetime: BigInt(LIFETIME_SECONDS),
    quota: 2n,
    joinMethods: 15n,
    graceSeconds: 0n,
  };
  const batch = { fleetId: 1n, batch: 0n, manifestRoot: hexlify(tree.root()), base: 0n, count: BigInt(FLEET) };
  const place = { blockNumber: 1, transactionHash: "", logIndex: 0 };
  projection.apply({
    contract: "fleets",
    name: "FleetRegistered",
    args: { fleetId: 1n, grantId: 1n, policy },
    ...place,
  });
  projection.apply({ contract: "fleets", name: "BatchAppended", args: batch, ...place });
  projection.genesis = {
    meshId: hexlify(meshId),
    blockNumber: 1,
    parameters: { certificatePeriodSeconds: BigInt(PERIOD_SECONDS) } as Parameters,
  };
  return projection;
}
