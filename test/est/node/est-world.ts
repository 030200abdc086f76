/**
 * One validator in office with the parts for EST: real shares, a ledger with one fleet, and other members that count
 * their requests.
 */
import { join } from "node:path";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { Wallet, getBytes, hexlify } from "ethers";

import { enrolmentAttribute, makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { pageOf } from "../../../src/ca/core/names/device-page.js";
import {
  CERTIFIES,
  type FactoryPage,
  encodeFactoryKeys,
  encodeFactoryPage,
} from "../../../src/ca/core/names/factory-keys.js";
import { ManifestNodes } from "../../../src/ca/core/manifest-nodes.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { Projection } from "../../../src/ledger/projection.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { FROST_KIND, decodeFrostCommitRequest } from "../../../src/committee/core/member-messages.js";
import {
  type EnrolmentCode,
  hashOfCodeList,
  encodeEnrolmentCodes,
  hashOfCode,
  hashOfKey,
} from "../../../src/ca/core/enrolment-codes.js";
import { encodeHostNameRule, encodeHostNames } from "../../../src/ca/core/names/host-name-rule.js";
import type { HostNames } from "../../../src/ca/core/names/host-names.js";
import { type EstRequest, decodeEstRequest } from "../../../src/est/core/est-request.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import type { Gap } from "../../../src/ca/record/gaps.js";
import { EstService } from "../../../src/est/node/service.js";
import type { Inheritance } from "../../../src/ca/node/issuing/inheritance.js";
import type { IssuingOptions } from "../../../src/ca/node/issuing/issuing.js";
import { IssuanceQueue } from "../../../src/ca/node/issuing/queue.js";
import { IssuedStore } from "../../../src/ca/node/issuing/issued-store.js";
import { meshContext } from "../../../src/committee/node/mesh-context.js";
import type { InOfficeParts } from "../../../src/committee/node/office/office.js";
import { Signer } from "../../../src/committee/node/signing/signer.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import type { WordProver } from "../../../src/ca/node/issuing/word-prover.js";
import { RootStore } from "../../../src/ca/node/issuing/root-store.js";
import { X509Files } from "../../../src/ca/node/revocation/x509-files.js";
import {
  type Holder,
  NOW,
  chainId,
  facts,
  identify,
  makeCrossCertificate,
  makeRoot,
  meshId,
  seed,
  validity,
} from "../../ca/core/fixtures.js";
import { sharedKeys } from "../../custody/core/shared-key-fixture.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { addresses } from "../../committee/node/addresses.js";
import { applierTo, registerFleet } from "../../ledger/support/events.js";
import type { CertifiedKey } from "../../../src/base/encoding/certified-key.js";
import { withoutHandover } from "../../ca/node/replication/without-handover.js";

export const BASE = 512;
export const SCOPE = "grp:city/lamps";
export const FLEET = 1;
const PERIOD_SECONDS = 3_600;
export const context = meshContext(meshId, chainId, addresses);
export const registrar = Wallet.createRandom();

/** Message of a registrar with codes of its fleet for keys, in ascending order of device. */
export function codesMessage(
  codes: readonly (readonly [index: number, characters: string, key: CertifiedKey | "none"])[],
  {
    expiry = NOW + 600,
    fleetId = FLEET,
    by = registrar,
    since,
  }: { expiry?: number; fleetId?: number; since?: number | undefined; by?: Pick<typeof registrar, "signingKey"> } = {},
): Uint8Array {
  const list = codes.map(([index, characters, key]): EnrolmentCode => {
    const keyHash = key === "none" ? new Uint8Array(32) : hashOfKey(key);
    return { index, codeHash: hashOfCode(characters), keyHash, deviceClass: 0, scope: SCOPE };
  });
  const codesHash = hashOfCodeList(list, since);
  const digest = statementDigest(context.separators.fleets, "EnrolmentCodes", { fleetId, codesHash, expiry });
  const signature = getBytes(by.signingKey.sign(digest).serialized);
  return encodeEnrolmentCodes({ fleetId, expiry, codes: list, signature });
}

/** A registrar's rule for the host names of its fleet. */
export function hostNamesMessage(
  hostNames: HostNames,
  {
    issued = NOW,
    fleetId = FLEET,
    by = registrar,
  }: { issued?: number; fleetId?: number; by?: Pick<typeof registrar, "signingKey"> } = {},
): Uint8Array {
  const ruleHash = keccak_256(encodeHostNames(hostNames));
  const digest = statementDigest(context.separators.fleets, "HostNameRule", { fleetId, ruleHash, issued });
  const signature = getBytes(by.signingKey.sign(digest).serialized);
  return encodeHostNameRule({ ...hostNames, fleetId, issued, signature });
}

/** A registrar's page of factory keys, by default for the devices from `BASE` on. */
export function factoryMessage(
  keys: readonly CertifiedKey[],
  fields: Partial<FactoryPage> = {},
  by: Pick<typeof registrar, "signingKey"> = registrar,
): Uint8Array {
  const usual = {
    fleetId: FLEET,
    issued: NOW,
    page: pageOf(BASE),
    deviceClass: 0,
    scope: SCOPE,
    certifies: CERTIFIES.anyKey,
    needsLabel: false,
  };
  const page = { ...usual, keyHashes: keys.map(hashOfKey), ...fields };
  const values = { fleetId: page.fleetId, ruleHash: keccak_256(encodeFactoryKeys(page)), issued: page.issued };
  const digest = statementDigest(context.separators.fleets, "HostNameRule", values);
  return encodeFactoryPage({ ...page, signature: getBytes(by.signingKey.sign(digest).serialized) });
}

/** A request for enrolment with a code. */
export const plainRequest = (holder: Holder, commonName = "device"): Promise<Uint8Array> =>
  makeCertificateRequest({ commonName, key: holder.key }, async (message) => holder.sign(message));

export interface EstWorld {
  readonly signingStatus: SigningStatus;
  readonly issuing: IssuingOptions;
  readonly service: EstService;
  readonly roots: RootStore;
  /** Number of requests to other members, none of which responds. */
  asked: number;
  /** Requests for signatures to other members. */
  readonly orders: readonly EstRequest[];
  /** The fleet's rule for host names, as other validators return it. */
  hostNames: Uint8Array | undefined;
  now: number;
  /** How complete the record of certificates is. */
  readonly coverage: { recordReaches: number; recordGaps: readonly Gap[] };
  /** That of its signer. */
  readonly identity: TlsIdentity;
  /**
   * Creates a request with a device's manifest key.
   * @param position position in the batch
   */
  manifestRequest(position: number, commonName?: string): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** @param holders keys of the fleet's devices, from BASE on. */
export async function estWorld(holders: readonly Holder[], rootValidity = validity): Promise<EstWorld> {
  const keys = sharedKeys(4, "est world");
  const group = { bls: keys.bls.groupKey, ed25519: keys.ed25519.groupKey };
  const root = await makeRoot(undefined, rootValidity);
  const crossCertificate = await makeCrossCertificate(root, { ...facts, keys: group }, rootValidity);
  const entries = holders.map(({ key }, i) => ({ index: BASE + i, salt: seed(`salt ${i}`), key, deviceClass: 0 }));
  const tree = new ManifestTree(Buffer.concat(entries.map((entry) => manifestLeaf(entry))));

  const signingStatus = new SigningStatus(new Projection());
  const mesh = identify(signingStatus.projection, root);
  const apply = applierTo(signingStatus.projection);
  const parameters = { certificatePeriodSeconds: BigInt(PERIOD_SECONDS), headLifetimeSeconds: 900n };
  apply("anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters });
  apply("anchor", "KeysCertified", { generation: 1n, certificate: hexlify(crossCertificate) });
  registerFleet(signingStatus.projection, {
    fleetId: FLEET,
    policy: {
      scopes: ["grp:city"],
      maximumLifetime: 3_600,
      quota: 8,
      joinMethods: JOIN_METHOD.csr,
      graceSeconds: 600,
    },
    base: BASE,
    count: holders.length,
    manifestRoot: tree.root(),
    registrar: registrar.address,
    expiry: 1n << 40n,
  });

  const identity = await tlsIdentity(await generateTlsKey());
  const signer = new Signer({
    seat: 1,
    shares: { g1: keys.blsShares.get(1) as Uint8Array, ed25519: keys.edShares.get(1) as Uint8Array },
    edKey: keys.ed25519,
    registrySeparator: context.separators.registry,
    identity,
    bls: blstBls,
    nowMilliseconds: () => Date.now(),
    assertCanSign: () => undefined,
  });
  const committee = {
    generation: 1,
    epoch: 1,
    quorum: quorumOf(4),
    keys: group,
    accounts: new Map(),
    edKey: keys.ed25519,
  };
  Object.assign(signingStatus, {
    finalised: { number: 1, timestamp: NOW },
    committee,
    signer,
    silence: undefined,
    doubts: () => undefined,
  });

  const orders: EstRequest[] = [];
  const state = {
    asked: 0,
    now: NOW,
    coverage: { recordReaches: Infinity, recordGaps: [] },
    identity,
    orders,
    hostNames: undefined as Uint8Array | undefined,
  };
  const path = await scratchFolder();
  const folder = await openDataFolder(join(path, "validator"), "validator");
  const issued = await IssuedStore.open(await folder.folder("issued"));
  const peers = {
    seats: [2, 3, 4],
    async post(_seat: number, _path: string, body: Uint8Array) {
      state.asked += 1;
      orders.push(decodeEstRequest(decodeFrostCommitRequest(body).request ?? new Uint8Array()));
      throw away();
    },
    get: () => Promise.reject(away()),
  };
  const away = (): SwarmkeepError =>
    new SwarmkeepError("away", { kind: "network", code: "connection-refused", advice: "Try another." });
  const signing = { committee, signer, peers, clock: systemClock, log: silentLogger };
  const issuing: IssuingOptions = {
    context,
    signingStatus,
    issued,
    inheritance: { learn: async () => undefined } as unknown as Inheritance,
    replication: withoutHandover(
      async () => state.hostNames && service.hostNames.store.merge([state.hostNames], state.now),
    ),
    prover: { prove: async () => undefined } as unknown as WordProver,
    checks: { bls: blstBls, device: nativeSignatures },
    nodes: new ManifestNodes(),
    devices: new TokenBuckets({ perSecond: 1, burst: 16, now: () => 0 }),
    queue: new IssuanceQueue({ fleetOf: () => 1n }),
    nowSeconds: () => state.now,
  };
  const roots = await RootStore.open(folder.file("root-history.cbor"), signingStatus.projection, mesh);
  const service: EstService = await EstService.open({
    ...issuing,
    coverage: state.coverage,
    folder,
    files: await X509Files.open(folder),
    rootCertificate: root,
    roots,
    office: () =>
      ({ signing: { ...signing, topics: { [FROST_KIND.est]: service.topic } } }) as unknown as InOfficeParts,
  });
  return Object.assign(state, {
    signingStatus,
    issuing,
    service,
    roots,
    async manifestRequest(position: number, commonName = "device") {
      const holder = holders[position] as Holder;
      const entry = entries[position] as (typeof entries)[number];
      const place = { fleetId: FLEET, batch: 0, root: tree.root(), base: BASE, count: holders.length };
      const enrolment = { ...entry, ...place, path: tree.path(position) };
      const attributes = [enrolmentAttribute({ index: entry.index, scope: SCOPE, enrolment })];
      const fields = { commonName, key: holder.key, attributes };
      return makeCertificateRequest(fields, async (message) => holder.sign(message));
    },
    async close() {
      await service.close();
      await issued.close();
      await folder.close();
    },
  });
}
