/** The worked examples of docs/protocol/shards.md. Values that the generator draws at random are fixed here. */
import { buffer } from "node:stream/consumers";

import { sha256, sha512 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { hmac } from "../../../src/base/runtime/kdf.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { contextAt, sealLabelled } from "../../../src/sealing/keys/sealed-data.js";
import { ENTRY_INDEX, deviceRoot, deviceShardKeys, keyStream, shardId } from "../../../src/shards/keys/derivation.js";
import {
  CHUNK_LENGTH,
  inMemory,
  memoryBudget,
  messageKeys,
  seal,
} from "../../../src/shards/keys/deterministic-aead.js";
import { EntryTree, encodeEntry, encodePlacedEntry, entryLeaf } from "../../../src/shards/keys/entry.js";
import { wrapKeys } from "../../../src/shards/keys/envelope.js";
import { masterPart, openingKey, stepChain } from "../../../src/shards/keys/fleet-key.js";
import { encodeOneTimeSignature, oneTimeKey, oneTimeRoot, signOnce } from "../../../src/shards/keys/one-time-keys.js";
import { DEFAULT_RETAIN_SECONDS, saltWithRetention } from "../../../src/shards/keys/retention.js";
import { sealShards } from "../../../src/shards/keys/shard.js";
import { SCHEME, joinPieces, splitStream, streamLength } from "../../../src/shards/keys/splitting.js";
import { meshId, seed } from "./example-mesh.js";

const [master, version, message] = [seed("shard master"), 7, utf8ToBytes("23.5")];
const source = { mac: (input: Uint8Array) => hmac(master, input), close: () => undefined };

export async function shardExamples(fleetId: number, device: number) {
  const shards = await shardsExample(device);
  return { shards, sealing: await sealingExample(fleetId, device, shards.seed) };
}

async function shardsExample(device: number) {
  const [context, chain] = [{ meshId, device, version }, seed("shard chain")];
  const salt = saltWithRetention(DEFAULT_RETAIN_SECONDS);
  salt.set(seed("shard salt").subarray(0, 20));
  const sharing = { scheme: SCHEME.segments, threshold: 2, shards: 2 };
  const root = await deviceRoot(source, meshId, device);
  const { sealing, naming } = deviceShardKeys(root);
  const pieces = await splitStream(await keyStream(source, context, chain, salt, streamLength(sharing)), sharing);
  const shards = sealShards(sealing, context, salt, pieces).map((sealed, index) => ({
    id: shardId(naming, version, index),
    sealed,
    hash: sha256(sealed),
  }));
  const joined = await joinPieces(new Map(pieces.entries()), sharing, context);
  const [count, type, index] = [3, KEY_TYPE.ed25519, 1];
  const oneTime = { count, type, root: oneTimeRoot(joined, count, type) };
  const entry = encodeEntry({ device, version, sharing, salt, shards, oneTime });
  const tree = new EntryTree(concatBytes(entryLeaf(seed("entry of another device")), entryLeaf(entry)));
  const placed = encodePlacedEntry({ entry, position: 1, count: tree.count, path: tree.path(1) });
  const signature = encodeOneTimeSignature({ ...signOnce(joined, index, count, type, sha512(message)), entry: placed });
  // Any two points with different x are shares of a secret with the threshold 2.
  const shares = [1, 3].map((x) => Uint8Array.of(...seed(`Shamir share ${x}`), x));
  const shamir = { scheme: SCHEME.shamir, threshold: 2, shards: 3 };
  return {
    master,
    ...context,
    chain,
    salt,
    sharing,
    deviceRoot: root,
    sealingKeyRoot: sealing,
    namingKey: naming,
    pieces,
    shards,
    seed: joined,
    entryId: shardId(naming, version, ENTRY_INDEX),
    entry,
    placed,
    mapRoot: tree.root(),
    oneTime: { ...oneTime, index, message, signature },
    firstP256OneTimeKey: oneTimeKey(joined, 0, KEY_TYPE.p256).publicKey,
    shamir: { sharing: shamir, pieces: shares, seed: await joinPieces(new Map(shares.entries()), shamir, context) },
  };
}

async function sealingExample(fleetId: number, device: number, deviceSeed: Uint8Array) {
  const [keys, budget] = [messageKeys(deviceSeed), memoryBudget()];
  const context = contextAt(version, { associatedData: utf8ToBytes("sensor 1") });
  const sealed = (plaintext: Uint8Array) => seal(keys, context, plaintext, budget);
  const [fleetKey, openingChain] = [await masterPart(source, meshId, fleetId), seed("opening chain")];
  const { secret } = stepChain(openingChain);
  const opening = openingKey(fleetKey, { version, secret }, device);
  const label = { fleetId, device, version, envelope: wrapKeys(opening, keys) };
  return {
    seed: deviceSeed,
    ivKey: keys.iv,
    encryptionKey: keys.encryption,
    ...context,
    messages: await Promise.all(
      [new Uint8Array(), message].map(async (plaintext) => ({ plaintext, sealed: await sealed(plaintext) })),
    ),
    longMessages: await Promise.all(
      [CHUNK_LENGTH, CHUNK_LENGTH + 1].map(async (zeroBytes) => ({
        zeroBytes,
        sha256OfSealed: sha256(await sealed(new Uint8Array(zeroBytes))),
      })),
    ),
    labelled: {
      master,
      meshId,
      fleetKey,
      openingChain,
      secret,
      openingKey: opening,
      ...label,
      plaintext: message,
      sealed: await buffer(sealLabelled(keys, label, context, inMemory(message), budget)),
    },
  };
}
