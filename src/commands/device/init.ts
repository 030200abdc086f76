/** `swarmkeep device init`: creates a device's folder from its factory delivery, or from a key made elsewhere. */
import { createPrivateKey, type KeyObject } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";

import { type Command, Option } from "commander";

import { parsePem } from "../../base/encoding/pem.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { TokenKeyLocation } from "../../base/runtime/pkcs11.js";
import { type TokenOptions, parseKeyType, tokenKeyLocation, withTokenOptions } from "../shared/options.js";
import { generateDeviceKey } from "../../ca/client/provisioning/identity.js";
import type { Provisioning } from "../../ca/client/provisioning/provisioning.js";
import { type KeyInToken, TOKEN_FILE, rememberTokenKey } from "../../ca/client/provisioning/token-key.js";
import { NO_KEY, indexInCode } from "../../ca/core/first-boot.js";
import {
  completeProvisioning,
  isFinal,
  isSameDevice,
  storedProvisioning,
} from "../../ca/client/provisioning/early-delivery.js";
import {
  type DeviceSecret,
  SHARD_ROOT_FILE,
  type SealedKeystore,
  manifestKeyOf,
  openSealedKeystore,
  readDelivery,
  readShardRoot,
} from "../../ca/client/provisioning/keystore.js";
import { createDevice } from "../../device/open.js";
import { openDeviceStore, readProvisioning } from "../../device/store.js";
import { PRE_SHARED_KEY_LENGTH } from "../../ca/core/pre-shared-key.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { shellWord } from "../../base/statements/shell.js";
import { decodeText, toUtf8 } from "../../base/statements/text.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { readObject } from "../shared/trust.js";

export const KEY_LABEL = "swarmkeep-device";

export function registerInit(group: Command): void {
  withTokenOptions(group.command("init"), KEY_LABEL)
    .description("create this device's folder from its factory delivery")
    .argument("[delivery]", "folder with provisioning.json and the sealed key, as `fleet provision` writes it")
    .option("--provisioning <file>", "provisioning file, instead of a delivery")
    .option("--key <file>", "private key in PEM, for example from `openssl genpkey`")
    .option("--psk <file>", `pre-shared key: ${PRE_SHARED_KEY_LENGTH} bytes, or their hexadecimal digits`)
    .addOption(
      new Option(
        "--code-file <file>",
        "file with the one-time code from `fleet code`, for a device that generates its key now; - is the standard input",
      ).conflicts("psk"),
    )
    .addOption(
      new Option(
        "--key-type <type>",
        "type of the key that is made for --code-file: ed25519, or by default p256",
      ).conflicts(["key", "pkcs11"]),
    )
    .option("--delivery-passphrase-file <file>", "passphrase of the delivery; by default that of the data folder")
    .action(action(init));
}

interface InitOptions extends TokenOptions {
  readonly codeFile?: string;
  readonly keyType?: string;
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
  const { provisioning, code } = await withCode(await readProvisioning(file), file, options);
  const place = tokenKeyLocation(options, KEY_LABEL);
  const folder = context.dataFolder("device");
  const stored = await storedProvisioning(folder);
  if (stored === undefined) {
    // Open the delivery first. If the new folder reuses the delivery's passphrase, the prompt must ask for that
    // existing passphrase, and not ask the user to choose a new one.
    const sealed = delivery === undefined ? undefined : await sealedDelivery(context, options, delivery);
    const passphrase = await context.passphrase();
    const token = place && (await tokenKeyAt(place));
    const { secret, key } = await identityFrom(options, provisioning, sealed, token);
    const own = { ...provisioning, enrolment: { ...provisioning.enrolment, key } };
    // Use the delivery's device root, the secret for its shards, even if the identity key comes from another source.
    const shardRoot = sealed && (await readShardRoot(sealed.file, sealed.passphrase));
    await createDevice(folder, passphrase, own, { secret, token, code, shardRoot }).finally(() => shardRoot?.fill(0));
  } else {
    const isSame =
      code === undefined
        ? isSameDevice(stored, provisioning)
        : stored.index === provisioning.index && equalBytes(stored.meshId, provisioning.meshId);
    if (!isSame) throw deviceExists(folder, `device ${stored.index}, but ${file} belongs to a different device`);
    const addsRoot = delivery !== undefined && hasShardRoot(delivery) && !hasShardRoot(folder);
    if (addsRoot) await addShardRoot(context, folder, await sealedDelivery(context, options, delivery));
    const addsToken = place !== undefined && !existsSync(join(folder, TOKEN_FILE));
    if (addsToken)
      await withKeystore(context, folder, async (_, data) => rememberTokenKey(data, await tokenKeyAt(place)));
    if (code !== undefined) await withKeystore(context, folder, async (keystore) => keystore.keepCode?.(code));
    const isChanged = addsRoot || addsToken || code !== undefined;
    if (!(await completeProvisioning(folder, provisioning)) && !isChanged) throw deviceExists(folder, "this device");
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

/** All devices of a `--first-boot` batch share one provisioning file. This adds the index from the device's code. */
async function withCode(
  shared: Provisioning,
  file: string,
  { codeFile, keyType }: InitOptions,
): Promise<{ readonly provisioning: Provisioning; readonly code?: string }> {
  const { key, base, count } = shared.enrolment;
  if (!isSameKey(key, NO_KEY)) {
    if ((codeFile ?? keyType) === undefined) return { provisioning: shared };
    throw new SwarmkeepError(`${file} already names a key, so --code-file and --key-type have no effect`, {
      kind: "usage",
      code: "option-unused",
      advice: "Leave them out, or give the first-boot.json of a batch from `fleet provision --first-boot agent`.",
    });
  }
  if (codeFile === undefined) {
    throw new SwarmkeepError(`the devices of ${file} make their keys at first boot, and need a code`, {
      kind: "usage",
      code: "option-missing",
      advice: "Give the code that `fleet code` issued for this device's serial number with --code-file.",
    });
  }
  const code = decodeText(await readInput(codeFile, 1_024))
    .trim()
    .toLowerCase();
  const index = indexInCode(code);
  if (index !== undefined && index >= base && index < base + count)
    return { provisioning: { ...shared, index, firstBoot: true }, code };
  const problem = index === undefined ? "is incomplete or mistyped" : `is for device ${index}, of another batch`;
  throw new SwarmkeepError(`the code in ${codeFile} ${problem}`, {
    kind: "usage",
    code: "wrong-code",
    advice: "Copy the whole code, and give the first-boot.json of its batch.",
  });
}

/** Generates the key, unless the token has one with this label. */
export async function tokenKeyAt(place: TokenKeyLocation): Promise<KeyInToken> {
  const { openTokenRoot } = await import("../../ca/client/roots/root-token.js");
  return openTokenRoot(place, "create");
}

/** Returns the key that identifies the device, and its secret unless the token has it. */
async function identityFrom(
  options: InitOptions,
  { firstBoot, enrolment }: Provisioning,
  delivery: SealedDelivery | undefined,
  token: KeyInToken | undefined,
) {
  if (token !== undefined && (firstBoot === true || isSameKey(token.key, enrolment.key)))
    return { secret: undefined, key: token.key };
  if (token !== undefined && (delivery ?? options.key ?? options.psk) === undefined) {
    throw new SwarmkeepError(`the key ${token.place.key} in the token does not match the provisioning file`, {
      kind: "usage",
      code: "wrong-device-key",
      advice: "Name the listed key with --key-label, or give the delivery with the factory's key as well.",
    });
  }
  if (firstBoot !== true) return { secret: await secretFrom(options, delivery), key: enrolment.key };
  const { key, keyType = "p256" } = options;
  const privateKey =
    key === undefined ? generateDeviceKey(parseKeyType(keyType, "--key-type")) : await readPrivateKey(key);
  const secret: DeviceSecret = { kind: "key", privateKey };
  return { secret, key: manifestKeyOf(secret) };
}

function hasShardRoot(folder: string): boolean {
  return existsSync(join(folder, SHARD_ROOT_FILE));
}

async function addShardRoot(context: CommandContext, folder: string, delivery: SealedDelivery): Promise<void> {
  await withKeystore(context, folder, async (keystore) => {
    const root = await readShardRoot(delivery.file, delivery.passphrase);
    if (root !== undefined) await keystore.keepShardRoot?.(root).finally(() => root.fill(0));
  });
}

async function withKeystore(
  context: CommandContext,
  folder: string,
  work: (keystore: SealedKeystore, folder: DataFolder) => Promise<void>,
): Promise<void> {
  const store = await openDeviceStore(folder);
  try {
    const keystore = await openSealedKeystore(store.folder, await context.passphrase(folder));
    try {
      await work(keystore, store.folder);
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
