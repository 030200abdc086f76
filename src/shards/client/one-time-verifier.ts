/** Verifies a device's one-time signature against the ledger of its mesh (docs/protocol/shards.md, section 6). */
import type { ContractRunner } from "ethers";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { nobleBls } from "../../base/crypto/bls.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { checkEntry, decodeEntry, decodePlacedEntry } from "../keys/entry.js";
import { type FleetHistory, formerVersion, statusBeforeMove } from "./former-versions.js";
import { ShardError } from "../core/errors.js";
import { decodeJointEntry } from "../core/joint/entry.js";
import { certifiedSigner } from "../keys/joint-signature.js";
import type { OneTimeSignature } from "../keys/one-time-keys.js";
import {
  type ExpectedSigner,
  type OneTimeSigner,
  type Signer,
  checkExpectedSigner,
  expectSigned,
  expectSigner,
  keyEnded,
  recordUse,
  signedBy,
} from "../keys/one-time-signer.js";
import { ledgerJointTrust } from "./ledger-joint-trust.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { scopeContains, scopesOverlap } from "../../base/statements/scope.js";
import { clockTime, receiptTime } from "../../base/statements/verifier-time.js";
import { type MeshContracts, contractsAt } from "../../ledger/contracts.js";
import { placesOf, type Places } from "../../ledger/places.js";
import { ShardMapState, type MapFields, type MapVersion } from "../ledger/shard-map-state.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { withLedger } from "../../committee/client/ledger.js";
import {
  type MeshState,
  type StateOptions,
  readMeshState,
  readThroughProvider,
} from "../../committee/client/mesh-state.js";

/** A mesh, with the values of its mesh file. */
export interface VerifierMesh {
  /** Address of the mesh's original TrustAnchor contract, even if the mesh has moved to new contracts. */
  readonly anchor: string;
  /** Connection to a node, which is trusted to report the ledger's state correctly. */
  readonly provider: ContractRunner;
  /** First block to search for events; 0 by default. */
  readonly deployedBlock?: number | undefined;
  /** Address of the attestation log, by default that of `file`. Without it, holds that result from attestation are not checked. */
  readonly attestationLog?: string | undefined;
  /**
   * The mesh file. If given, old events are replaced by the committee's snapshot, and the file's endpoints are used.
   * Otherwise the provider must serve all events since `deployedBlock`.
   */
  readonly file?: MeshFile | undefined;
}

export interface SignerOptions extends ExpectedSigner {
  /** The scope in the device's certificate. Needed only while the registrar excludes some of the fleet's scopes. */
  readonly scope?: string | undefined;
  /** Seconds since 1970; by default this machine's time, or that of the newest block if it is later. */
  readonly now?: number | undefined;
}

interface Fleet extends FleetHistory {
  /** The mesh's current contracts. */
  readonly contracts: MeshContracts;
  /** The scopes that the fleet's policy allows. */
  readonly scopes: readonly string[];
  readonly projection: MeshState["projection"];
}

/** The expected signer of a valid signature. Its status does not yet take the version into account. */
interface Identified {
  readonly fleet: Fleet;
  readonly map: MapVersion;
  readonly signer: OneTimeSigner;
  readonly now: number;
}

/** Maps the `IShardMap.Status` values in which holders serve shards to their names. */
const STATUS: Readonly<Record<number, OneTimeSigner["status"]>> = { 2: "active", 3: "grace" };

/**
 * Verifies a one-time signature, and returns the device and shard version that made it. Fails if its key had ended at the
 * receipt. It also fails if the device is now revoked, held or excluded from that version, or if the version is
 * invalidated, whenever the signature was received.
 * @param digest result of `messageDigest` in `swarmkeep/shards`
 * @throws SwarmkeepError `expectation-missing`, `bad-time`, `no-entry`, `bad-signature`, `wrong-signer`, `revoked`,
 *   `on-hold`, `map-limited`, `scope-needed`; ShardError `map-mismatch`, `map-invalid`, `map-pending`, `key-ended`,
 *   `key-used`; Refusal `malformed`, and with joint shards `generation-old`, `generation-unknown`; errors of the provider
 * @example
 * ```ts
 * const signer = await verifyDeviceSignature(signature, digest, { anchor: address, provider }, { fleetId: 1 });
 * signer.version; // => 1
 * ```
 */
export async function verifyDeviceSignature(
  signature: OneTimeSignature,
  digest: Uint8Array,
  mesh: VerifierMesh,
  options: SignerOptions,
): Promise<OneTimeSigner> {
  checkExpectedSigner(options);
  const { jointEntry } = signature;
  const {
    fleet,
    map,
    now,
    signer: found,
  } = await (jointEntry === undefined
    ? identifyByMap(signature, digest, mesh, options)
    : identifyByCommittee({ ...signature, jointEntry }, digest, mesh, options));
  const { device, fleetId, version } = found;
  const signer = { device, fleetId, version };
  const receivedAt = receiptTime(options.receivedAt, now);
  if (receivedAt < map.map.validFrom)
    throw new ShardError("map-pending", `${signedBy(signer)}, which has not begun`, signer);
  await expectNotBarred(fleet, mesh, signer);
  expectNotLimited(fleet, map, signer, options.scope, now);
  const status = await statusAt(fleet, map, Math.floor(receivedAt));
  if (status === undefined) throw keyEnded(signer, receivedAt);
  recordUse(signature, found.root, options.used);
  return status === "active" ? found : { ...found, status };
}

/** Returns undefined if the version was not in force at that time. */
async function statusAt(fleet: Fleet, version: MapVersion, time: number): Promise<OneTimeSigner["status"] | undefined> {
  const { fleetId, subject, map, isLeft } = version;
  if (isLeft !== true)
    return STATUS[Number(await fleet.contracts.shards.statusAt(fleetId, subject, map.version, time))];
  const status = await statusBeforeMove(fleet, version, time);
  return status === "active" || status === "grace" ? status : undefined;
}

async function identifyByMap(
  signature: OneTimeSignature,
  digest: Uint8Array,
  mesh: VerifierMesh,
  options: SignerOptions,
): Promise<Identified> {
  if (signature.entry === undefined) throw noEntry();
  const placed = decodePlacedEntry(signature.entry);
  const { device, version, oneTime } = decodeEntry(placed.entry);
  expectSigned(signature, oneTime.root, digest, device);

  const fleet = await fleetOfDevice(mesh, device, ["shards"]);
  const signer = { device, fleetId: fleet.fleetId, version };
  const isUnder = ({ root }: MapFields): boolean => {
    try {
      checkEntry(placed, fromHex0x(root), { meshId: new Uint8Array(), device, version });
      return true;
    } catch (error) {
      if (error instanceof ShardError) return false;
      throw error;
    }
  };
  const map = await mapOfEntry(fleet, signer, [0n, BigInt(device + 1)], isUnder);
  expectSigner(signer, options);
  return { fleet, map, signer: { ...signer, status: "active", root: oneTime.root }, now: await timeOf(mesh, options) };
}

async function identifyByCommittee(
  signature: OneTimeSignature & { readonly jointEntry: Uint8Array },
  digest: Uint8Array,
  mesh: VerifierMesh,
  options: SignerOptions,
): Promise<Identified> {
  const { device, fleetId, version, mapRoot, from } = decodeJointEntry(signature.jointEntry);
  const fleet = await fleetOfDevice(mesh, device, ["shards", "groupKeys", "generations"]);
  const trust = ledgerJointTrust(fleet.projection, fromHex0x(await fleet.contracts.anchor.domainSeparator()));
  const now = await timeOf(mesh, options);
  const signer = certifiedSigner(signature, digest, { trust, now, bls: nobleBls }, options);
  // Versions with the same settings have the same root, and a move can reuse a number. Their starts tell them apart.
  const isUnder = ({ root, validFrom }: MapFields): boolean =>
    fleetId === fleet.fleetId && equalBytes(fromHex0x(root), mapRoot) && validFrom <= from;
  return { fleet, map: await mapOfEntry(fleet, { device, fleetId, version }, [0n], isUnder), signer, now };
}

async function timeOf(mesh: VerifierMesh, { now }: SignerOptions): Promise<number> {
  if (now !== undefined) return clockTime(now);
  const newest = await mesh.provider.provider?.getBlock("latest");
  return Math.max(clockTime(undefined), newest?.timestamp ?? 0);
}

/**
 * Looks up the device's fleet on the ledger. A map's claim is not trusted, since a registrar can put any device index
 * into its own map.
 */
async function fleetOfDevice(
  mesh: VerifierMesh,
  device: number,
  contracts: Required<StateOptions>["contracts"],
): Promise<Fleet> {
  const places = await placesOf(mesh.anchor, mesh.provider, mesh.file);
  const { projection, events } = await fleetsOf(mesh, places, { contracts, parts: [ShardMapState] });
  const fleet = projection.fleets.get(projection.batchOf(BigInt(device))?.fleetId ?? 0n);
  if (fleet === undefined) {
    throw new ShardError("map-mismatch", `the signature names device ${device}, which this mesh does not have`, {
      device,
    });
  }
  // Skip deployments that predate the fleet, where the same number may have belonged to another tenant's fleet.
  const first = places.all.indexOf(places.at(fleet.batches[0]?.blockNumber ?? Infinity));
  return {
    fleetId: Number(fleet.fleetId),
    contracts: contractsAt(places.current.addresses, mesh.provider),
    runner: mesh.provider,
    places: places.all.slice(first),
    events,
    scopes: fleet.policy.scopes,
    projection,
    book: projection.stateOf(ShardMapState),
  };
}

function fleetsOf(
  { file, provider, deployedBlock = 0 }: VerifierMesh,
  places: Places,
  options: StateOptions,
): Promise<MeshState> {
  return file === undefined
    ? readThroughProvider(provider, places, deployedBlock, options)
    : withLedger(file, (ledger) => readMeshState(ledger, options));
}

/**
 * Finds the version in the fleet's map or the device's own. Searches earlier deployments too, because a move to new
 * contracts copies only the newest two versions.
 */
async function mapOfEntry(
  fleet: Fleet,
  signer: Signer,
  subjects: readonly bigint[],
  isUnder: (terms: MapFields) => boolean,
): Promise<MapVersion> {
  const fleetId = BigInt(fleet.fleetId);
  for (const subject of subjects) {
    const { terms, invalidated } = await fleet.contracts.shards.mapOf(fleetId, subject, signer.version);
    const current = isUnder(terms) ? { fleetId, subject, map: terms, holders: "", invalidated } : undefined;
    // The events may show an invalidation from just before a move, which the current contract has yet to copy.
    const known = fleet.book.version(fleetId, subject, signer.version);
    const listed = known !== undefined && isUnder(known.map) ? known : undefined;
    const map = current ?? listed ?? (await formerVersion(fleet, subject, signer.version, isUnder));
    if (map === undefined) continue;
    if (!map.invalidated && listed?.invalidated !== true) return map;
    throw new ShardError("map-invalid", `${signedBy(signer)}, which its registrar invalidated`, signer);
  }
  const claim = `version ${signer.version} of device ${signer.device}`;
  throw new ShardError("map-mismatch", `the signature names ${claim}, but no map of this mesh has its keys`, signer);
}

async function expectNotBarred(
  { contracts }: Fleet,
  { file, attestationLog = file?.attestationLog, provider }: VerifierMesh,
  signer: Signer,
): Promise<void> {
  const { revocations } = contracts;
  const { device } = signer;
  if (await revocations.isRevoked(device)) {
    const isFinal = (((await revocations.revoked(Math.floor(device / 256))) >> BigInt(device % 256)) & 1n) === 1n;
    const exclusion = isFinal ? "revoked" : "held";
    throw new SwarmkeepError(`${signedBy(signer)}, but the device is ${exclusion}`, {
      kind: "refused",
      code: "revoked",
      advice: "Do not trust the file. A hold can be released by the fleet's registrar, a revocation is permanent.",
      details: { ...signer, exclusion },
    });
  }
  if (attestationLog === undefined || !(await AttestationLog__factory.connect(attestationLog, provider).isHeld(device)))
    return;
  throw new SwarmkeepError(`${signedBy(signer)}, but the device failed an attestation, or missed its deadline`, {
    kind: "refused",
    code: "on-hold",
    advice: "Do not trust the file until the device has passed an attestation.",
    details: { ...signer, exclusion: "unattested" },
  });
}

/**
 * Rejects a device that its registrar has excluded from this version. Reads limits from events, because the contract
 * stores only the newest limit while earlier ones still apply.
 */
function expectNotLimited(fleet: Fleet, map: MapVersion, signer: Signer, scope: string | undefined, now: number): void {
  const limited: string[] = [];
  const collect = (one: string): boolean => {
    limited.push(one);
    return false;
  };
  const isOwn = fleet.book.isLimited(map, BigInt(signer.device), collect, now);
  if (!isOwn && !isInScopes(fleet, signer, limited, scope)) return;
  throw new SwarmkeepError(`${signedBy(signer)}, from which its registrar excluded it`, {
    kind: "refused",
    code: "map-limited",
    advice: "Do not trust the file; the device can sign again with the next version.",
    details: { ...signer, exclusion: "limited" },
  });
}

/**
 * Whether the device is in an excluded scope. The ledger knows only the fleet's allowed scopes, and the device's own
 * claim cannot be trusted, so the caller may have to supply the certified scope.
 */
function isInScopes(
  { scopes: allowed }: Fleet,
  signer: Signer,
  limited: readonly string[],
  scope: string | undefined,
): boolean {
  if (limited.length === 0) return false;
  if (allowed.length > 0 && allowed.every((one) => limited.some((outer) => scopeContains(outer, one)))) return true;
  const isAllowed = scope !== undefined && allowed.some((one) => scopeContains(one, scope));
  if (isAllowed) return limited.some((one) => scopesOverlap(one, scope));
  const open = limited.filter((one) => allowed.length === 0 || allowed.some((other) => scopesOverlap(one, other)));
  if (open.length === 0) return false;
  throw new SwarmkeepError(`${signedBy(signer)}, from which devices in ${open.join(", ")} are excluded`, {
    kind: "refused",
    code: "scope-needed",
    advice: "Give the scope in the device's certificate with --scope; it has to be one that its fleet allows.",
    details: { ...signer, limited: open, allowed, scope },
  });
}

function noEntry(): SwarmkeepError {
  return new SwarmkeepError("the signature does not name its device and version", {
    kind: "refused",
    code: "no-entry",
    advice:
      "Have the device sign again with this version of Swarmkeep, or verify with --one-time-root, which does not check the signer.",
  });
}
