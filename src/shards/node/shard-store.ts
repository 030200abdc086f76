/**
 * Opens the store of a shard holder as configured: the embedded one, or one that also serves its shards in a private
 * IPFS network. The secrets of the IPFS node are sealed in `ipfs.sealed`: the seed of its own key and the network key,
 * 32 bytes each.
 */
import { randomBytes } from "node:crypto";

import { parseEndpoint, parseListen } from "../../base/net/endpoint.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { Logger } from "../../base/runtime/log.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { type IpfsKeys, expectIpfs, formatNetworkKey, parseNetworkKey } from "../store/ipfs-node.js";
import { openIpfsStore } from "../store/ipfs-store.js";
import { openPackStore } from "../store/pack-store.js";
import type { ShardStore } from "../store/shard-store.js";

/** Addresses of a holder's IPFS node. */
export interface IpfsSettings {
  /** `host:port` to listen on; the host is an IP address. */
  readonly listen: string;
  /** `host:port` of other nodes of the network. */
  readonly peers: readonly string[];
}

export interface ShardStoreOptions {
  readonly folder: DataFolder;
  /** Maximum bytes of stored shards. */
  readonly quota: number;
  readonly ipfs: { readonly settings: IpfsSettings; readonly keys: IpfsKeys } | undefined;
  readonly meshId: Uint8Array;
  readonly log: Logger;
}

const SEALED_FILE = "ipfs.sealed";
const PURPOSE = "IPFS node";
const MAXIMUM_PEERS = 32;
const NETWORK_KEY_BYTES = 1_024;

/**
 * Opens the holder's store in the folder `shards`, with an IPFS node if one is configured.
 * @throws SwarmkeepError `ipfs-missing`, `ipfs-not-started`, and file system errors
 */
export async function openShardStore(options: ShardStoreOptions): Promise<ShardStore> {
  const { quota, ipfs, meshId, log } = options;
  const folder = await options.folder.folder("shards");
  if (ipfs === undefined) return openPackStore({ folder, quota });
  const { settings, keys } = ipfs;
  const peers = settings.peers.map(parseEndpoint);
  const store = await openIpfsStore({ folder, quota, listen: parseListen(settings.listen), peers, keys, meshId, log });
  log.info({ addresses: store.addresses }, "shards are also served in a private IPFS network");
  return store;
}

/**
 * Validates the IPFS node's listening address and its list of peers.
 * @throws SwarmkeepError `bad-endpoint`, `bad-number`
 */
export function checkIpfsSettings(settings: IpfsSettings | null): void {
  const { listen, peers } = settings ?? {};
  parseListen(String(listen));
  if (!Array.isArray(peers) || peers.length > MAXIMUM_PEERS) {
    throw new SwarmkeepError(`an IPFS node can have at most ${MAXIMUM_PEERS} configured peers`, {
      kind: "usage",
      code: "bad-number",
      advice: "Choose a few that are usually available: they report the others.",
    });
  }
  for (const peer of peers as readonly string[]) parseEndpoint(String(peer));
}

/**
 * Creates the node's secrets, unless the folder has them and no network key is given. The packages must be installed.
 * @param networkFile the `swarm.key` of the network; created if it does not exist, for the first node of a network
 * @throws SwarmkeepError `ipfs-missing`, `ipfs-network`, and file system errors
 */
export async function initialiseIpfs(
  folder: DataFolder,
  sealer: Sealer,
  networkFile: string | undefined,
): Promise<void> {
  await expectIpfs();
  const path = folder.file(SEALED_FILE);
  const known = await sealer.readIfPresent(path, PURPOSE);
  try {
    if (networkFile === undefined) {
      if (known !== undefined) return;
      throw new SwarmkeepError("an IPFS node needs the key of its private network", {
        kind: "usage",
        code: "ipfs-network",
        advice: "Select its swarm.key with --ipfs-network; the file is created if it does not exist.",
      });
    }
    const found = await readNetworkKey(networkFile);
    if (found === undefined && known !== undefined) {
      throw new SwarmkeepError(`there is no network key at ${networkFile}, but this node already has one`, {
        kind: "usage",
        code: "ipfs-network",
        advice: "Omit --ipfs-network to keep the current network, or select the swarm.key of another one.",
        details: { path: networkFile },
      });
    }
    const network = found ?? randomBytes(32);
    if (found === undefined) await writeAtomically(networkFile, formatNetworkKey(network));
    const secrets = Buffer.concat([known?.subarray(0, 32) ?? randomBytes(32), network]);
    await sealer.write(path, PURPOSE, secrets).finally(() => (secrets.fill(0), network.fill(0)));
  } finally {
    known?.fill(0);
  }
}

/** Returns the node's secrets. @throws SwarmkeepError `file-missing`, `sealed-file-damaged` */
export async function openIpfsKeys(folder: DataFolder, sealer: Sealer): Promise<IpfsKeys> {
  const secrets = await sealer.read(folder.file(SEALED_FILE), PURPOSE);
  return { seed: secrets.subarray(0, 32), network: secrets.subarray(32, 64) };
}

async function readNetworkKey(path: string): Promise<Uint8Array | undefined> {
  const content = await readIfPresent(path, NETWORK_KEY_BYTES);
  return content && parseNetworkKey(decodeText(content), path);
}
