/** A device's requests to the holders of the shards that its registrar has generated. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Holder, ShardMapTerms } from "../../shards/core/shard-map.js";
import type { Client, ClientCredentials } from "../../base/net/client.js";
import { SHARD_PATH } from "../../shards/core/paths.js";
import { decodeShardAnswer, encodeShardRequest } from "../../shards/core/messages.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import { ShardError } from "../../shards/core/errors.js";
import { type FetchShard, type FetchedShards, fetchShards } from "../../shards/keys/reconstruct.js";
import { combinedFetch } from "./combined-fetch.js";
import { type RootedShards, type SigningDevice, findRoot } from "./shard-root.js";
import type { DeviceShardsOptions } from "./shards-interface.js";
import { signedBody, signingDevice } from "./signed-request.js";

export interface HolderRequests {
  /** Reads the device's certificate, and returns the function that fetches shards with it. */
  connect(signal: AbortSignal | undefined): Promise<FetchShard>;
  /** Fetches a version's shards, under the root `known` if they belong to it, and otherwise with their own root. */
  shards(
    known: Uint8Array | undefined,
    context: ShardContext,
    terms: ShardMapTerms,
    signal: AbortSignal | undefined,
  ): Promise<RootedShards>;
  close(): void;
}

export function holderRequests(options: DeviceShardsOptions): HolderRequests {
  const { store, mesh, transport, keystore } = options;
  const { provisioning } = store;
  const clients = new Map<string, Client>();
  let shown: ClientCredentials | undefined;
  /** Set if the device has no TLS client credentials, and signs each request instead. */
  let signing: SigningDevice | undefined;

  const clientOf = (holder: Holder): Client => {
    const name = `${holder.endpoint} ${bytesToHex(holder.tlsPin)}`;
    let client = clients.get(name);
    if (client === undefined) {
      client = transport(holder.endpoint, { kind: "pin", pin: holder.tlsPin }, () => shown);
      clients.set(name, client);
    }
    return client;
  };
  const requestFrom = async (
    holder: Holder,
    ids: readonly Uint8Array[],
    signal: AbortSignal | undefined,
  ): Promise<readonly (Uint8Array | null)[]> => {
    const body = encodeShardRequest(ids);
    const request =
      signing === undefined
        ? { path: SHARD_PATH.shards, body }
        : { path: SHARD_PATH.signed, body: signedBody(provisioning.meshId, body, signing) };
    const answer = await clientOf(holder).request({ method: "POST", ...request, ...(signal && { signal }) });
    return decodeShardAnswer(answer.body).shards;
  };
  const certified = (): Promise<SigningDevice> => signingDevice(options);
  const connect: HolderRequests["connect"] = async (signal) => {
    shown = await options.credentials();
    signing = shown === undefined ? await certified() : undefined;
    return combinedFetch((holder, ids) => requestFrom(holder, ids, signal));
  };
  const nearest = (holders: readonly Holder[]): readonly Holder[] => mesh.nearestFirst(holders);

  return {
    connect,
    async shards(known, context, terms, signal) {
      const fetch = await connect(signal);
      const shardsOf = (root: Uint8Array): Promise<FetchedShards> => fetchShards(root, context, terms, fetch, nearest);
      const sendRequest = (holder: Holder, body: Uint8Array): Promise<unknown> =>
        clientOf(holder).request({ method: "POST", path: SHARD_PATH.rootRequest, body, ...(signal && { signal }) });
      const search = { keystore, provisioning, known, fetch, nearest, shardsOf, sendRequest, certified };
      if (known === undefined) return findRoot(context, terms, search);
      try {
        return { root: known, fetched: await shardsOf(known) };
      } catch (error) {
        if (!(error instanceof ShardError) || keystore.keepShardRoot === undefined) throw error;
        // Without another root, the device cannot tell a new master from holders that have lost its shards.
        return findRoot(context, terms, search).catch((problem: unknown) => {
          throw problem instanceof SwarmkeepError && problem.code === "no-shard-root" ? error : problem;
        });
      }
    },
    close() {
      for (const client of clients.values()) client.close();
      clients.clear();
    },
  };
}
