/** Loads the trust bundle of a command, which has to follow from the last one: from a file, a device's folder or a validator. */

import { Option } from "commander";

import { readHex } from "../../base/encoding/hex.js";
import { fetchFrom } from "../../base/net/unverified.js";
import { type MeshTrust, hasRoot, newestFactsIn } from "../../ca/core/bundle.js";
import type { HeadMemory } from "../../ca/core/head-memory.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { loadChecks } from "../../device/open.js";
import { type DeviceFiles, readDeviceFiles } from "../../device/store.js";
import type { SigningChecks } from "../../device/mesh/swarm-signing.js";
import { MAXIMUM_MESSAGE_LENGTH } from "../../ca/core/signed-message.js";
import { WHOLE_BUNDLE } from "../../ca/core/paths.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { type CommandContext, parseHex, readInput } from "../../terminal/command.js";
import { takeBundle } from "../../device/verifier/last-bundle.js";
import { commandMemory, memoryPath } from "./verifier-memory.js";
import { decodeFile } from "./wrong-file.js";

export interface TrustOptions {
  readonly bundle?: string;
  readonly root?: string;
  readonly validator?: readonly string[];
  readonly memory?: string;
}

export interface CommandTrust {
  readonly trust: MeshTrust;
  /** SHA-256 of the pinned root. */
  readonly rootFingerprint: Uint8Array;
  readonly checks: SigningChecks;
  readonly memory: HeadMemory;
  /** Index of the device whose folder is used, if any. */
  readonly index: number | undefined;
  /** Validators to ask: those of the options, or else the committee. */
  readonly endpoints: readonly string[];
  /** Ends the requests for a proof. */
  readonly signal?: AbortSignal;
}

/** A bundle that the user has stored for a purpose, with its root: the defaults of `--bundle` and `--root`. */
export interface PinnedBundle {
  readonly bundle: Uint8Array;
  readonly rootFingerprint: Uint8Array;
}

/** Size limit of public answers from validators. */
export const MAXIMUM_BYTES = 100_000;

/** Size limit of a file with a signed message: two digits for each byte, and room for line breaks. */
export const MAXIMUM_MESSAGE_FILE = 3 * MAXIMUM_MESSAGE_LENGTH;

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

/**
 * @param recovered fingerprint by which the verifier's owner confirms a recovery
 * @throws SwarmkeepError `root-missing`, `no-bundle`; Refusal for a bundle that does not follow from the last one
 */
export async function commandTrust(
  context: CommandContext,
  options: TrustOptions,
  recovered?: Uint8Array,
  pinned?: PinnedBundle,
): Promise<CommandTrust & { readonly bundle: Uint8Array }> {
  const checks = await loadChecks();
  const folder = context.dataFolder("device");
  const device = (await hasDataFolder(folder)) ? await readDeviceFiles(folder) : undefined;
  const rootFingerprint =
    options.root === undefined
      ? (pinned ?? device?.provisioning)?.rootFingerprint
      : parseFingerprint(options.root, "--root");
  if (rootFingerprint === undefined) {
    throw new SwarmkeepError("no trusted root was given", {
      kind: "usage",
      code: "root-missing",
      advice:
        "Give the SHA-256 fingerprint of the mesh's root certificate with --root, or a device's folder with --data.",
    });
  }
  const isStored = pinned !== undefined && (options.bundle ?? options.validator) === undefined;
  const offered = isStored ? pinned.bundle : await bundleFrom(options, device?.bundle);
  const { meshId } = newestFactsIn(offered);
  const own = device && isOfMesh(device, rootFingerprint, meshId) ? device : undefined;
  // A later root in --root may also be later than the delivery's.
  const isFirst = own !== undefined && equalBytes(own.provisioning.rootFingerprint, rootFingerprint);
  const delivered = { ...own?.provisioning, ...(!isFirst && { laterRoot: undefined }) };
  const { trust, bundle } = await takeBundle(
    {
      offered,
      isStored,
      pins: { ...delivered, rootFingerprint, recovered, now: nowSeconds() },
      ofDevice: own?.bundle,
      memory: await memoryPath(context, options, own?.provisioning ?? { meshId }),
      isNamedByOffer: own === undefined && options.memory === undefined,
    },
    checks,
  );
  const listed = trust.committee?.members.map(({ endpoint }) => endpoint).filter((endpoint) => endpoint !== "") ?? [];
  return {
    trust,
    bundle,
    rootFingerprint,
    checks,
    memory: await commandMemory(context, options, trust),
    index: device?.provisioning.index,
    // Read on demand, so that a command which asks no validator warns of the option.
    get endpoints() {
      return options.validator ?? listed;
    },
  };
}

/** Whether a device knows the pinned root or the offered mesh, so that its keys count even beside `--root`. */
function isOfMesh({ provisioning, bundle }: DeviceFiles, root: Uint8Array, meshId: Uint8Array): boolean {
  const isPinned = [provisioning.rootFingerprint, provisioning.laterRoot].some((one) => one && equalBytes(one, root));
  return isPinned || equalBytes(provisioning.meshId, meshId) || (bundle !== undefined && hasRoot(bundle, root));
}

/** @param stored the device's bundle */
async function bundleFrom(options: TrustOptions, stored: Uint8Array | undefined): Promise<Uint8Array> {
  if (options.bundle !== undefined) {
    const content = await readObject(options.bundle);
    const advice = "Give --bundle the mesh's trust bundle, which `swarmkeep drl proof` writes to --bundle-out.";
    decodeFile(options.bundle, "a trust bundle", advice, () => newestFactsIn(content));
    return content;
  }
  if (options.validator !== undefined) {
    try {
      return await fetchFromAny(options.validator, WHOLE_BUNDLE, (body) => (newestFactsIn(body), body));
    } catch (cause) {
      if (stored === undefined || !(cause instanceof SwarmkeepError)) throw cause;
      throw new SwarmkeepError(`no validator in --validator supplied a trust bundle: ${cause.message}`, {
        kind: "network",
        code: "no-bundle-found",
        advice: "Check the address in --validator, or leave that option out to use the device's own bundle.",
        cause,
      });
    }
  }
  if (stored !== undefined) return stored;
  throw new SwarmkeepError("no trust bundle is available", {
    kind: "usage",
    code: "no-bundle",
    advice: "Give one with --bundle <file>, or the address of a validator with --validator <host:port>.",
  });
}

/** The option by which an owner confirms a recovery. */
export function fingerprintOption(): Option {
  return new Option(
    "--fingerprint <sha256>",
    "fingerprint of the new keys' certificate, as `swarmkeep mesh certify` printed it",
  ).makeOptionMandatory();
}

/** Parses `ab:cd:...`, as openssl prints it, or plain digits. */
export function parseFingerprint(text: string, option: string): Uint8Array {
  return parseHex(text.replaceAll(":", ""), option, 32);
}

/** Reads a signed object from a file or the standard input, as bytes or hexadecimal digits. */
export async function readObject(path: string, maximumBytes = MAXIMUM_BYTES): Promise<Uint8Array> {
  const content = await readInput(path, maximumBytes);
  return readHex(decodeText(content).replace(/\s+/g, "")) ?? content;
}

/**
 * Returns the first answer that `read` accepts. The sender does not matter, since the objects are verified.
 * @throws the last problem if no endpoint gives a valid answer
 */
export async function fetchFromAny<T>(
  endpoints: readonly string[],
  path: string,
  read: (body: Uint8Array) => T,
  maximumAnswerBytes = MAXIMUM_BYTES,
  signal?: AbortSignal,
): Promise<T> {
  let problem: unknown = new SwarmkeepError("no validator's address is known", {
    kind: "usage",
    code: "no-validator",
    advice: "Give one with --validator <host:port>.",
  });
  for (const endpoint of endpoints) {
    const isPatient = endpoint === endpoints.at(-1);
    try {
      return read(await fetchFrom(endpoint, { path, maximumAnswerBytes, isPatient, ...(signal && { signal }) }));
    } catch (error) {
      problem = error;
    }
  }
  throw problem;
}
