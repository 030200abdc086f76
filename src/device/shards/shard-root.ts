/**
 * Obtains the root of a device's shards from the holders, and requests it from the registrar if they have none that
 * the device can open (docs/protocol/shards.md, section 9). The sender of a sealed root is unknown, so a root counts
 * only if the signed map has shards under the ids derived from it.
 */
import type { KeyObject } from "node:crypto";

import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import { type DeviceIdentity, softwareIdentity } from "../../ca/client/provisioning/identity.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import type { Provisioning } from "../../ca/client/provisioning/provisioning.js";
import { encodeRootRequest, rootRequestToSign } from "../../shards/core/root-request.js";
import type { Holder, ShardMapTerms } from "../../shards/core/shard-map.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import { holdersOf } from "../../shards/keys/placement.js";
import { type FetchShard, type FetchedShards, refusalOfAll } from "../../shards/keys/reconstruct.js";
import { openRoot, sealedRootId } from "../../shards/keys/sealed-root.js";

export interface SigningDevice {
  /** X.509, DER. */
  readonly certificate: Uint8Array;
  readonly identity: DeviceIdentity;
}

export interface RootedShards {
  readonly root: Uint8Array;
  readonly fetched: FetchedShards;
}

export interface RootSearch {
  readonly keystore: DeviceKeystore;
  readonly provisioning: Provisioning;
  /** The stored root, under which no shards were found. */
  readonly known: Uint8Array | undefined;
  readonly fetch: FetchShard;
  readonly nearest: (holders: readonly Holder[]) => readonly Holder[];
  /** Fetches the shards whose ids are derived from a root. @throws ShardError if there are none */
  readonly shardsOf: (root: Uint8Array) => Promise<FetchedShards>;
  readonly certified: () => Promise<SigningDevice>;
  readonly sendRequest: (holder: Holder, body: Uint8Array) => Promise<unknown>;
}

/**
 * Asks holders one after another for the sealed root until one is correct. Otherwise leaves a request with them.
 * @returns the root, which the caller erases, and the shards that confirmed it
 * @throws SwarmkeepError `no-shard-root`; the holders' error if all of them refuse
 */
export async function findRoot(context: ShardContext, terms: ShardMapTerms, search: RootSearch): Promise<RootedShards> {
  const { keystore, known, fetch, nearest, shardsOf } = search;
  const privateKey = await (keystore.recipientKey?.() ?? keystore.privateKey?.(keystore.identity.key));
  if (privateKey === undefined) throw noShardRoot(context.version, "its keystore has no key that can decrypt one");
  const id = sealedRootId(context);
  const asked = nearest(holdersOf(id, terms.holders, terms.replicas));
  const problems: unknown[] = [];
  for (const holder of asked) {
    let root: Uint8Array | undefined;
    try {
      const sealed = await fetch(holder, id);
      root = sealed && (await openRoot(privateKey, context, sealed));
      if (root !== undefined && !(known && equalBytes(root, known))) return { root, fetched: await shardsOf(root) };
    } catch (error) {
      problems.push(error);
    }
    wipe(root);
  }
  const refusal = refusalOfAll(problems, asked.length);
  if (refusal !== undefined) throw refusal;
  const body = await signedRequest(context, privateKey, search);
  const sent = await Promise.allSettled(asked.map((holder) => search.sendRequest(holder, body)));
  const failures = sent.flatMap((one): unknown[] => (one.status === "rejected" ? [one.reason] : []));
  throw failures.length < sent.length
    ? noShardRoot(context.version, "has requested it from its registrar", problems[0])
    : noShardRoot(context.version, "no holder accepts its request for one", failures[0]);
}

async function signedRequest(
  { meshId, device, version }: ShardContext,
  privateKey: KeyObject,
  { keystore, provisioning: { enrolment, firstBoot }, certified }: RootSearch,
): Promise<Uint8Array> {
  const { certificate, identity } =
    firstBoot === true ? await certified() : { certificate: null, identity: keystore.identity };
  const wanted = { device, version, recipient: softwareIdentity(privateKey).key };
  const signature = await identity.sign(rootRequestToSign(meshId, wanted));
  return encodeRootRequest({ ...wanted, enrolment, certificate, signature });
}

export function noShardRoot(version?: number, state?: string, cause?: unknown): SwarmkeepError {
  const why = cause instanceof Error ? `: ${cause.message}` : "";
  const where = version === undefined ? "" : ` for version ${version}, and ${state}`;
  return new SwarmkeepError(`this device has no shard root${where}${why}`, {
    kind: "usage",
    code: "no-shard-root",
    advice:
      "Try again online after its registrar has answered, by `swarmkeep shards run`, `check` or `generate`. A first-boot device in a new folder first needs `shards delegate --fleet NUMBER --device index:N --another-key --out FILE`. Joint shards need no root, only a connection at their first use.",
    details: { version },
    ...(cause === undefined ? {} : { cause }),
  });
}
