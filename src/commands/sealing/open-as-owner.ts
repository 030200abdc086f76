/** `shards open` with an owner's key, which also reports whether the data's origin is proven. */
import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { when } from "../../base/statements/time.js";
import type { MeshTrust } from "../../ca/core/bundle.js";
import { nextBundle } from "../../ca/core/next-bundle.js";
import { loadChecks } from "../../device/open.js";
import {
  type OriginTrust,
  type OwnerKey,
  type OwnerOpenOptions,
  type OwnerOpenedData,
  openWithOwnerKey,
} from "../../sealing/keys/owner-opening.js";
import type { CommandContext } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { type TrustOptions, commandTrust, parseFingerprint, readObject } from "../shared/trust.js";
import { hasTrust, readOwnerBundle } from "./owner-bundle.js";
import { type ContextOptions, dataContextOf, writeOpened } from "./sealed-files.js";

export interface OwnerOptions extends ContextOptions, TrustOptions {
  readonly out: string;
  readonly device?: string;
  readonly fleet?: string;
  readonly key?: string;
}

const CAVEATS: Readonly<Record<OwnerOpenedData["origin"], string>> = {
  proven: "Not checked: whether the device was revoked, or the version invalidated.",
  "retired-keys": "A thief of those keys could have made this file.",
  unproven: "Anybody who knows the owner's public key could have made this file: --fleet or --device demands a proof.",
};

export async function openAsOwner(
  context: CommandContext,
  key: OwnerKey,
  options: OwnerOptions,
  file: string,
): Promise<void> {
  const { out, device, fleet } = options;
  const mesh = await meshOf(context, options);
  const lookup = { mesh: async () => mesh.trust };
  const given: OwnerOpenOptions = {
    ...dataContextOf(options),
    device: device === undefined ? undefined : parseCount(device, "--device"),
    fleetId: fleet === undefined ? undefined : await fleetNumber(context, fleet, lookup),
    mesh,
  };
  const opened = await writeOpened(file, out, (sealed) => openWithOwnerKey(key, sealed, given));
  const { origin } = opened;
  const [sealer, reason] =
    opened.origin === "proven"
      ? [opened, "the committee certified the key for this device"]
      : [opened.claimed, opened.reason];
  const claims = origin === "proven" ? "" : "claims to be ";
  context.print(
    { file: out, ...(opened.origin === "proven" ? opened : { ...opened, claimed: { ...opened.claimed } }) },
    [
      `opened in ${out}: ${claims}sealed by device ${sealer.device} of fleet ${sealer.fleetId} under version ${sealer.version}`,
      `origin ${origin}: ${reason}`,
      `${claims}under the key of period ${sealer.period}: ${when(sealer.from)} to ${when(sealer.until)}`,
      CAVEATS[origin],
    ].join("\n"),
  );
}

/** The trust of a bundle, if any, which also identifies its mesh. */
type BundleTrust = NonNullable<OwnerOpenOptions["mesh"]> & { readonly trust?: MeshTrust };

/**
 * A bundle that has expired, or follows an unconfirmed recovery, proves nothing. The bundle beside the key is read only
 * if a proof is asked for, so that the key alone opens every file.
 */
async function meshOf(context: CommandContext, options: OwnerOptions): Promise<BundleTrust> {
  const { key, fleet, device } = options;
  const isAsked = hasTrust(options) || (fleet ?? device) !== undefined;
  const pinned = isAsked && key !== undefined && options.root === undefined ? await readOwnerBundle(key) : undefined;
  if (pinned === undefined && !hasTrust(options)) return { reason: "no trust bundle was checked" };
  try {
    const { trust, checks } = await commandTrust(context, options, undefined, pinned);
    return { trust, bls: checks.bls, isNewest: options.bundle === undefined && options.validator !== undefined };
  } catch (error) {
    if (!(error instanceof Refusal) || error.code === "malformed") throw error;
    const reason = `the trust bundle was refused: ${error.message}`;
    return { ...(error.code === "expired" && (await expiredKeys(options))), reason };
  }
}

/** An owner may open an archive years later with its bundle of that time, whose keys still reveal a forgery. */
async function expiredKeys({ bundle, root }: TrustOptions): Promise<(OriginTrust & BundleTrust) | undefined> {
  if (bundle === undefined || root === undefined) return undefined;
  const [content, checks] = [await readObject(bundle), await loadChecks()];
  try {
    const { trust } = nextBundle(
      undefined,
      content,
      { rootFingerprint: parseFingerprint(root, "--root"), now: "unknown" },
      checks,
    );
    return { trust, bls: checks.bls };
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Keeps a bundle from being ignored with another kind of key. @throws SwarmkeepError `option-conflict` */
export function expectNoBundle(options: OwnerOptions): void {
  if (!hasTrust(options)) return;
  throw new SwarmkeepError("a trust bundle applies only to an owner's key", {
    kind: "usage",
    code: "option-conflict",
    advice: "Give the owner's key with --key, or leave the bundle out for data of a registrar's shards.",
  });
}
