/** `swarmkeep device init`: creates a device's folder from its factory delivery, or from a key made elsewhere. */
import { createPrivateKey, type KeyObject } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";

import type { Command } from "commander";

import { parsePem } from "../../../base/encoding/pem.js";
import { completeProvisioning, isFinal, isSameDevice, storedProvisioning } from "../../client/device/early-delivery.js";
import {
  type DeviceSecret,
  SHARD_ROOT_FILE,
  openSealedKeystore,
  readDelivery,
  readShardRoot,
} from "../../client/device/keystore.js";
import { initDevice } from "../../../device/open.js";
import { openDeviceStore, readProvisioning } from "../../client/device/store.js";
import { PRE_SHARED_KEY_LENGTH } from "../../core/pre-shared-key.js";
import { readLimited } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readPassphrase } from "../../../base/runtime/passphrase.js";
import { shellWord } from "../../../base/statements/shell.js";
import { decodeText, toUtf8 } from "../../../base/statements/text.js";
import { type CommandContext, action } from "../../../cli/shared/command.js";
import { readObject } from "../../../cli/shared/trust.js";

export function registerInit(group: Command): void {
  group
    .command("init")
    .description("create this device's folder from its factory delivery")
    .argument("[delivery]", "folder with provisioning.json and the sealed key, as `fleet provision` writes it")
    .option("--provisioning <file>", "provisioning file, instead of a delivery")
    .option("--key <file>", "private key in PEM, such as of `openssl genpkey`")
    .option("--psk <file>", `pre-shared key: ${PRE_SHARED_KEY_LENGTH} bytes, or their hexadecimal digits`)
    .option("--delivery-passphrase-file <file>", "passphrase of the delivery; by default that of the data folder")
    .action(action(init));
}

interface InitOptions {
  readonly provisioning?: string;
  readonly key?: string;
  readonly psk?: string;
  readonly deliveryPassphraseFile?: string;
}

async function init(context: CommandContext, options: InitOptions, delivery?: string): Promise<void> {
  const file = options.provisioning ?? (delivery === undefined ? undefined : join(delivery, "provisioning.json"));
  if (file === undefined) {
    throw new SwarmkeepError("neither a delivery nor a provisioning file was given", {
      kind: "usage",
      code: "option-missing",
      advice: "Give the folder that `fleet provision` wrote, or give --provisioning with --key or --psk.",
    });
  }
  const provisioning = await readProvisioning(file);
  const folder = context.dataFolder("device");
  const stored = await storedProvisioning(folder);
  if (stored === undefined) {
    // The delivery comes first: if both share a passphrase, a terminal has to ask for that one, not for a new one.
    const sealed = delivery === undefined ? undefined : await sealedDelivery(context, options, delivery);
    const passphrase = await context.passphrase();
    const secret = await secretFrom(options, sealed);
    // The delivery's root applies also if the device's key comes from another source.
    const shardRoot = sealed && (await readShardRoot(sealed.file, sealed.passphrase));
    await initDevice(folder, passphrase, provisioning, secret, { shardRoot }).finally(() => shardRoot?.fill(0));
  } else {
    if (!isSameDevice(stored, provisioning))
      throw deviceExists(folder, `device ${stored.index}, but ${file} is of another one`);
    const addsRoot = delivery !== undefined && hasShardRoot(delivery) && !hasShardRoot(folder);
    if (addsRoot) await addShardRoot(context, folder, await sealedDelivery(context, options, delivery));
    if (!(await completeProvisioning(folder, provisioning)) && !addsRoot) throw deviceExists(folder, "this device");
  }
  const { index, joinMethod, scope } = provisioning;
  const isReady = isFinal(provisioning);
  const notReady = [
    `device ${index} is not ready: its key is in ${folder}, but the delivery was copied before its batch was registered`,
    `after \`fleet register\`, copy its provisioning.json again, and run: ${context.next("device init --provisioning <file>")}`,
  ];
  const lines = isReady ? [`device ${index} is ready in ${folder}; next: enroll it`] : notReady;
  if (hasShardRoot(dirname(file)) && !hasShardRoot(folder)) {
    const command = context.next(`device init ${shellWord(dirname(file))}`);
    lines.push(`its delivery also has the root of its key shards, which it gets no other way: ${command}`);
  }
  context.print({ folder, index, joinMethod, scope, isReady }, lines.join("\n"));
}

function hasShardRoot(folder: string): boolean {
  return existsSync(join(folder, SHARD_ROOT_FILE));
}

async function addShardRoot(context: CommandContext, folder: string, delivery: SealedDelivery): Promise<void> {
  const store = await openDeviceStore(folder);
  try {
    const keystore = await openSealedKeystore(store.folder, await context.passphrase(folder));
    try {
      const root = await readShardRoot(delivery.file, delivery.passphrase);
      if (root !== undefined) await keystore.keepShardRoot?.(root).finally(() => root.fill(0));
    } finally {
      keystore.close();
    }
  } finally {
    await store.close();
  }
}

function deviceExists(folder: string, held: string): SwarmkeepError {
  return new SwarmkeepError(`${folder} already holds ${held}`, {
    kind: "usage",
    code: "device-exists",
    advice: "Choose another folder with --data; a device is never overwritten.",
    details: { path: folder },
  });
}

interface SealedDelivery {
  readonly file: (name: string) => string;
  readonly passphrase: string;
}

async function sealedDelivery(
  context: CommandContext,
  { deliveryPassphraseFile: file }: InitOptions,
  folder: string,
): Promise<SealedDelivery> {
  return {
    file: (name) => join(folder, name),
    passphrase: file === undefined ? await context.passphrase(folder) : await readPassphrase({ file }, folder),
  };
}

async function secretFrom({ key, psk }: InitOptions, delivery: SealedDelivery | undefined): Promise<DeviceSecret> {
  if (key !== undefined) return { kind: "key", privateKey: await readPrivateKey(key) };
  if (psk !== undefined) {
    const preSharedKey = await readObject(psk);
    if (preSharedKey.length === PRE_SHARED_KEY_LENGTH) return { kind: "pre-shared-key", preSharedKey };
    throw new SwarmkeepError(`${psk} has ${preSharedKey.length} bytes; a pre-shared key has ${PRE_SHARED_KEY_LENGTH}`, {
      kind: "usage",
      code: "unsupported-key",
      advice: `Generate one with \`openssl rand -hex ${PRE_SHARED_KEY_LENGTH}\`.`,
    });
  }
  if (delivery === undefined) {
    throw new SwarmkeepError("the device's key is missing", {
      kind: "usage",
      code: "option-missing",
      advice: "Give it with --key or --psk, or give the folder that `fleet provision` wrote.",
    });
  }
  return readDelivery(delivery.file, delivery.passphrase).catch((cause: unknown) => {
    if (!(cause instanceof SwarmkeepError) || cause.code !== "key-missing") throw cause;
    throw new SwarmkeepError(`the delivery ${delivery.file(".")} has no key`, {
      kind: cause.kind,
      code: "key-missing",
      advice: "Give the key with --key if the factory did not generate it; otherwise copy the whole delivery again.",
      details: cause.details,
      cause,
    });
  });
}

export async function readPrivateKey(path: string): Promise<KeyObject> {
  const content = await readLimited(path, 16_384);
  try {
    return createPrivateKey(Buffer.from(toUtf8(content)));
  } catch (cause) {
    throw new SwarmkeepError(`${path} contains no usable private key: ${keyProblem(content)}`, {
      kind: "usage",
      code: "unsupported-key",
      advice: "Generate one with `openssl genpkey -algorithm ED25519`, without a passphrase.",
      details: { path },
      cause,
    });
  } finally {
    content.fill(0);
  }
}

/** Describes the content of a file without a usable private key. */
function keyProblem(content: Uint8Array): string {
  try {
    const labels = parsePem(decodeText(content)).map(({ label }) => label);
    if (labels.includes("ENCRYPTED PRIVATE KEY")) return "it is encrypted under its own passphrase";
    return labels.length === 0 ? "it is not PEM" : `it has ${labels.join(" and ")} instead of PRIVATE KEY`;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
