/** The keys of `shards open`: a delegated key, or an owner's key in a file or in custody. Custody's code loads on demand. */
import { bytesToNumberBE, equalBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { edwardsPoint } from "../../base/crypto/x25519.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import { readKeyPassphrase } from "../../base/runtime/passphrase.js";
import type { SecretKey } from "../../custody/client/import/secret-key.js";
import { montgomeryCoordinate } from "../../custody/core/threshold-x25519.js";
import type { OwnerKey } from "../../sealing/keys/owner-opening.js";
import { type FleetKey, MAXIMUM_KEY_BYTES, decodeFleetKey, wipeFleetKey } from "../../shards/keys/fleet-key.js";
import { type CommandContext, readInput } from "../../terminal/command.js";

export interface KeyFileOptions {
  readonly keyPassphraseFile?: string;
}

/** Replaces the errors of `readKeyFile` whose advice is about an import. Undefined keeps the message. */
const PROBLEMS = new Map([
  ["key-unsupported", "its type is not X25519"],
  ["key-unreadable", undefined],
  ["key-format", undefined],
  ["several-keys", undefined],
]);

/** @throws SwarmkeepError `bad-fleet-key`, `key-public`, and errors about the key's passphrase */
export async function withKeyFile<T>(
  path: string,
  options: KeyFileOptions,
  work: (key: FleetKey | OwnerKey) => Promise<T>,
): Promise<T> {
  const content = await readInput(path, MAXIMUM_KEY_BYTES);
  const key = await keyIn(content, path, options).finally(() => wipe(content));
  if ("fleetId" in key) return work(key).finally(() => wipeFleetKey(key));
  // The reader returns a reduced scalar, which is not a private key for `node:crypto`.
  return work({
    publicKey: montgomeryCoordinate(key.publicKey),
    decrypt(peer, open) {
      const secret = montgomeryCoordinate(edwards().multiply(edwardsPoint(peer), bytesToNumberBE(key.scalar)));
      return open(secret).finally(() => wipe(secret));
    },
  }).finally(() => wipe(key.scalar));
}

async function keyIn(content: Uint8Array, path: string, options: KeyFileOptions): Promise<FleetKey | SecretKey> {
  try {
    return decodeFleetKey(content);
  } catch {
    return ownerKeyIn(content, path, options);
  }
}

async function ownerKeyIn(content: Uint8Array, path: string, options: KeyFileOptions): Promise<SecretKey> {
  const { MAXIMUM_KEY_FILE_BYTES, readKeyFile } = await import("../../custody/client/import/key-file.js");
  if (content.length > MAXIMUM_KEY_FILE_BYTES) throw badKey(path, `it has ${content.length} bytes of another format`);
  const passphrase = (): Promise<string> => readKeyPassphrase({ file: options.keyPassphraseFile });
  const secret = await readKeyFile(content, passphrase).catch((error: unknown) => {
    if (!(error instanceof SwarmkeepError) || !PROBLEMS.has(error.code)) throw error;
    throw badKey(path, PROBLEMS.get(error.code) ?? error.message);
  });
  if (secret.kind === "x25519") return secret;
  wipe(secret.scalar);
  throw badKey(path, `its type is ${secret.kind}, not X25519`);
}

function badKey(path: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${path} is neither an owner's key nor a key delegated for a fleet: ${problem}`, {
    kind: "usage",
    code: "bad-fleet-key",
    advice:
      "Give a file with one X25519 private key from `swarmkeep shards owner-key`, OpenSSL or age-keygen, or the file that `swarmkeep shards delegate` wrote without --device. Name a key in custody with `swarmkeep shards open --custody FOLDER --owner-key NAME ...`.",
    details: { path },
  });
}

/** @throws SwarmkeepError `key-unknown`, `custody-kind`, and errors from the folder and the custodians */
export async function withCustodyKey(
  context: CommandContext,
  folder: string,
  name: string,
  work: (key: OwnerKey) => Promise<void>,
): Promise<void> {
  const { usingKey } = await import("../custody/access.js");
  const { usableRecord } = await import("../../custody/client/custody-keys.js");
  const { expectKind } = await import("../../custody/core/plan.js");
  await usingKey({ ...context, dataFolder: () => folder }, name, async (access) => {
    const record = await usableRecord(access.folder, name);
    expectKind(record.plan, "x25519");
    // Data for a stream is opened twice, which must not take a second approval or count twice against the quota.
    let last: { readonly peer: Uint8Array; readonly secret: Uint8Array } | undefined;
    await work({
      publicKey: montgomeryCoordinate(record.keys.ed25519),
      decrypt(peer, open) {
        if (last !== undefined && equalBytes(last.peer, peer)) return open(last.secret);
        return access.custodians.decrypt(record, peer, (secret) => {
          wipe(last?.secret);
          last = { peer, secret: Uint8Array.from(secret) };
          return open(secret);
        });
      },
    }).finally(() => wipe(last?.secret));
  });
}
