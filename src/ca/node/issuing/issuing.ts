/** The parts of a validator that issue certificates, and the ledger's state in the form that the issuance rules need. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { ManifestNodes } from "../../core/manifest-nodes.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import type { Projection } from "../../../ledger/projection.js";
import type { TokenBuckets } from "../../../base/net/token-buckets.js";
import type { IssuanceLedger, RegisteredDevice } from "../../core/issuance-rules.js";
import type { Replicating } from "../replication/replication.js";
import type { Inheritance } from "./inheritance.js";
import type { IssuedStore } from "./issued-store.js";
import type { MemberHost, MeshContext, SigningStatus } from "../../../committee/node/published.js";
import type { IssuanceQueue } from "./queue.js";
import type { WordProver } from "./word-prover.js";
import { crlTimesOf } from "./fleet-periods.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";

/** Returns the state of the projection at its last block, as input for the issuance rules. */
export function issuanceLedger(projection: Projection, block: { number: number; timestamp: number }): IssuanceLedger {
  return {
    ...crlTimesOf(projection),
    freshnessSeconds: freshnessSeconds(projection.genesis?.parameters),
    blockTime: block.timestamp,
    deviceAt(index) {
      const device = registeredDevice(projection, index);
      if (device !== undefined) projection.attestation.expectTrusted(BigInt(device.fleetId));
      return device;
    },
    fleets: () => projection.fleetsWithUncopied(),
    isRevoked: (index) => isRevoked(projection, index, block.number),
    isUnattested: (index) => isUnattested(projection, index, block.number),
  };
}

/** Returns whether a device is revoked or held at a block. */
export function isRevoked(projection: Projection, index: number, block: number): boolean {
  return projection.bitmap.lists(index, block);
}

/** Returns whether a device is held because of its attestation at a block, and for no other reason. */
export function isUnattested({ bitmap }: Projection, index: number, block: number): boolean {
  return bitmap.isUnattested(index, block) && !bitmap.isBarred(index, block);
}

/** Returns a device on the ledger; undefined for an index without a batch. */
export function registeredDevice(projection: Projection, index: number): RegisteredDevice | undefined {
  const batch = projection.batchOf(BigInt(index));
  const fleet = batch && projection.fleets.get(batch.fleetId);
  if (batch === undefined || fleet === undefined) return undefined;
  const { policy } = fleet;
  const appraisal = projection.attestation.policyOf(batch.fleetId);
  return {
    fleetId: Number(batch.fleetId),
    batch: Number(batch.batch),
    manifestRoot: fromHex0x(batch.manifestRoot),
    base: Number(batch.base),
    count: Number(batch.count),
    policy: {
      scopes: policy.scopes,
      maximumLifetime: Number(policy.maximumLifetime),
      quota: Number(policy.quota),
      joinMethods: Number(policy.joinMethods),
      graceSeconds: Number(policy.graceSeconds),
    },
    appraisal: appraisal && fromHex0x(appraisal.digest),
  };
}

export interface IssuingOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly issued: IssuedStore;
  readonly inheritance: Pick<Inheritance, "learn" | "termStart" | "recordReaches">;
  readonly replication: Replicating;
  readonly prover: WordProver;
  readonly checks: SignatureChecks;
  /** A cache of the Merkle nodes in the manifest proofs that devices have presented. */
  readonly nodes: ManifestNodes;
  /** Rate limit for each device, applied once the request is verified as the device's own. */
  readonly devices: TokenBuckets;
  readonly queue: IssuanceQueue;
  /** Called with the attestation record of each valid request that has one. */
  readonly onAttestation?: (record: Uint8Array) => void;
  readonly nowSeconds: () => number;
}

/** The validator's services that the CA, and the modules that build on the CA, can use. */
export interface IssuingHost extends MemberHost {
  /** The dependencies for validating and recording a device's requests. */
  readonly issuing: IssuingOptions;
}
