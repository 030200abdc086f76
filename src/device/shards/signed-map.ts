/** Obtains and stores the committee's signature on the map of the shards that a registrar has generated. */
import { retry } from "../../base/runtime/retry.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import { Refusal } from "../../base/encoding/refusal.js";
import {
  type ShardMapTerms,
  authenticShardMap,
  decodeShardMap,
  decodeShardMapPayload,
  encodeShardMap,
  shardMapToSign,
} from "../../shards/core/shard-map.js";
import { checkMapTime } from "../../shards/core/map-time.js";
import { SHARD_PATH } from "../../shards/core/paths.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { RemoteError } from "../../base/net/error-body.js";
import { GatherError } from "../../committee/core/gather.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { ShardError } from "../../shards/core/errors.js";
import type { UseOptions } from "../../shards/client/key-user.js";
import { MAP_FILE } from "./shard-recovery.js";
import type { DeviceStore } from "../store.js";
import { signByBls } from "../mesh/swarm-signing.js";
import type { DeviceShardsOptions } from "./shards-interface.js";
import { type ShardStanding, refusalOf } from "./shard-exclusion.js";

/** The stored map, whether it is still valid, and if not, why. */
interface CachedMap {
  readonly known?: ShardMapTerms | undefined;
  readonly terms?: ShardMapTerms;
  readonly problem?: Error;
}

/** Members may be at different blocks, and then sign different maps for a short time. */
const ATTEMPTS = 5;
const RETRY_MILLISECONDS = 1_000;
const DIFFERENT: ReadonlySet<string> = new Set(["map-differs", "too-few-validators"]);

/** Returns the function that gives the map in force. */
export function signedMaps(
  { store, mesh, checks, clock }: DeviceShardsOptions,
  standing: ShardStanding,
): (options?: UseOptions) => Promise<ShardMapTerms> {
  const { index, enrolment } = store.provisioning;
  const file = store.folder.file(MAP_FILE);
  const own = index + 1;

  const expectOwn = (terms: ShardMapTerms): ShardMapTerms => {
    if (terms.fleetId === enrolment.fleetId && (terms.subject === 0 || terms.subject === own)) return terms;
    throw new ShardError("map-mismatch", `the map belongs to fleet ${terms.fleetId}, subject ${terms.subject}`, {
      wanted: [enrolment.fleetId, own],
    });
  };
  const verified = (encoded: Uint8Array): ShardMapTerms =>
    expectOwn(authenticShardMap(encoded, mesh.trust, seconds(clock), checks.bls));
  /**
   * Reads the cached map and, if it no longer verifies, the reason. The group keys may have been replaced since it was
   * signed.
   */
  const cachedMap = async (): Promise<CachedMap> => {
    const encoded = await readIfPresent(file);
    if (encoded === undefined || encoded.length === 0) return { problem: noMap() };
    let known: ShardMapTerms | undefined;
    try {
      // Remember the map even if verification fails now: it was valid when stored, and prevents a rollback to older
      // versions.
      known = decodeShardMap(encoded);
      return { known, terms: verified(encoded) };
    } catch (problem) {
      if (!(problem instanceof Refusal)) throw problem;
      return { known, problem };
    }
  };

  /** Fetches the map's payload from one member, and then partial signatures on it from a quorum. */
  const signedMap = async (signal: AbortSignal | undefined): Promise<Uint8Array> => {
    await mesh.ensureCurrent([], signal);
    try {
      const read = (body: Uint8Array): Uint8Array => {
        expectOwn(decodeShardMapPayload(body));
        return body;
      };
      const payload = await mesh.fetch(`${SHARD_PATH.map}/${enrolment.fleetId}/${own}`, read, signal);
      const message = shardMapToSign(mesh.trust.externalAad, payload);
      const signed = { message, digest: coseStatementDigest(message) };
      const request = { signed, body: async () => payload, signal };
      const scope = await ownScope(store);
      const path = `${SHARD_PATH.mapSign}?${new URLSearchParams({ device: String(index), scope })}`;
      return encodeShardMap(payload, await signByBls(mesh, path, request, checks));
    } catch (error) {
      throw error instanceof GatherError ? await refusalOf(error, mesh.quorum, standing) : error;
    }
  };

  const freshMap = (known: ShardMapTerms | undefined, signal?: AbortSignal): Promise<ShardMapTerms> => {
    const obtain = async (): Promise<ShardMapTerms> => {
      const encoded = await signedMap(signal);
      const terms = verified(encoded);
      if (known?.subject === terms.subject && terms.version < known.version) throw olderThan(known, terms);
      await writeAtomically(file, encoded);
      await standing.clear();
      return terms;
    };
    const delayAfter = async (error: unknown): Promise<number | undefined> => {
      if (!(error instanceof SwarmkeepError && DIFFERENT.has(error.code))) return undefined;
      // The committee may have rotated, so refresh the member list. Give up only if nobody answered and the list is
      // unchanged.
      const isNewer = await mesh.refresh([], signal);
      return isNewer || wasAnswered(error) ? RETRY_MILLISECONDS : undefined;
    };
    return retry(obtain, { attempts: ATTEMPTS, signal, clock, delayAfter });
  };

  return async ({ offline = false, signal }: UseOptions = {}): Promise<ShardMapTerms> => {
    const { known, terms: kept, problem } = await cachedMap();
    let terms = kept;
    if (!offline) {
      try {
        terms = await freshMap(known, signal);
      } catch (error) {
        signal?.throwIfAborted();
        // Fall back to a valid cached map after a network error, but not after a refusal.
        const isAway = error instanceof SwarmkeepError && error.kind === "network";
        if (kept === undefined || !isAway) throw error;
      }
    }
    await standing.expectGood();
    if (terms === undefined) throw problem ?? noMap();
    checkMapTime(terms, seconds(clock));
    return terms;
  };
}

/** Returns the scope by which members decide whether a limit covers the device. */
export async function ownScope(store: DeviceStore): Promise<string> {
  const certificate = await store.certificate();
  return (certificate === undefined ? store.provisioning : decodeCertificate(certificate)).scope;
}

/** Whether any member answered, even if the answer was invalid. */
function wasAnswered({ code, cause }: SwarmkeepError): boolean {
  return !(cause instanceof GatherError) || code !== "too-few-validators" || cause.failures.some(isAnswer);
}

const isAnswer = ({ error }: { readonly error: unknown }): boolean => error instanceof RemoteError;

function olderThan(known: ShardMapTerms, found: ShardMapTerms): ShardError {
  const message = `the map has version ${found.version}, but version ${known.version} was seen before`;
  return new ShardError("map-mismatch", message, { found: found.version, known: known.version });
}

export function noMap(): SwarmkeepError {
  return new SwarmkeepError("this device has no shard map yet", {
    kind: "usage",
    code: "no-shard-map",
    advice: "Connect the device to the validators once.",
  });
}
