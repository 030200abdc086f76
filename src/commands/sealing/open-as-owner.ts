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
import type { JointOrigin } from "../../shards/core/joint/verify-entry.js";
import type { CommandContext } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { type TrustOptions, commandTrust, parseFingerprint, readObject } from "../shared/trust.js";
import { choose } from "../shared/options.js";
import { type ContextOptions, dataContextOf, writeOpened } from "./sealed-files.js";

export interface OwnerOptions extends ContextOptions, TrustOptions {
  readonly out: string;
  readonly device?: string;
  readonly fleet?: string;
  readonly requireOrigin?: string;
  readonly acceptForged?: boolean;
}

const ORIGINS = { proven: "proven", "retired-keys": "retired-keys" } as const;
const CAVEATS: Readonly<Record<OwnerOpenedData["origin"], string>> = {
  proven: "Not checked: whether the device was revoked, or the version invalidated.",
  "retired-keys": "A thief of those keys could have made this file.",
  unproven: "Anybody who knows the owner's public key could have made this file: --require-origin refuses it.",
};

export async function openAsOwner(
  context: CommandContext,
  key: OwnerKey,
  options: OwnerOptions,
  file: string,
): Promise<void> {
  const { out, device, fleet, requireOrigin: required, acceptForged } = options;
  const mesh = await meshOf(context, options);
  const lookup = { mesh: async () => mesh.trust };
  const given: OwnerOpenOptions = {
    ...dataContextOf(options),
    device: device === undefined ? undefined : parseCount(device, "--device"),
    fleetId: fleet === undefined ? undefined : await fleetNumber(context, fleet, lookup),
    requireOrigin: required === undefined ? undefined : choose<JointOrigin>(ORIGINS, required, "--require-origin"),
    acceptForged,
    mesh,
  };
  const opened = await writeOpened(file, out, (sealed) => openWithOwnerKey(key, sealed, given));
  const { origin, reason = "the committee certified the key for this device" } = opened;
  const sealer = `device ${opened.device} of fleet ${opened.fleetId} under version ${opened.version}`;
  context.print(
    { file: out, ...opened },
    [
      `opened in ${out}: ${origin === "proven" ? "" : "claims to be "}sealed by ${sealer}`,
      `origin ${origin}: ${reason}`,
      `key of period ${opened.period}: ${when(opened.from)} to ${when(opened.until)}`,
      CAVEATS[origin],
    ].join("\n"),
  );
}

function hasTrust({ bundle, root, validator, memory }: TrustOptions): boolean {
  return (bundle ?? root ?? validator ?? memory) !== undefined;
}

/** The trust of a bundle, if any, which also identifies its mesh. */
type BundleTrust = NonNullable<OwnerOpenOptions["mesh"]> & { readonly trust?: MeshTrust };

/** A bundle that has expired, or follows an unconfirmed recovery, proves nothing, but the data still opens. */
async function meshOf(context: CommandContext, options: TrustOptions): Promise<BundleTrust> {
  if (!hasTrust(options)) return { reason: "no trust bundle was given with --bundle and --root" };
  try {
    const { trust, checks } = await commandTrust(context, options);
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
      { rootFingerprint: parseFingerprint(root, "--root"), now: undefined },
      checks,
    );
    return { trust, bls: checks.bls };
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Keeps a script's demands from being ignored with another kind of key. @throws SwarmkeepError `option-conflict` */
export function expectNoOwnerOptions(options: OwnerOptions): void {
  if (!hasTrust(options) && (options.fleet ?? options.requireOrigin ?? options.acceptForged) === undefined) return;
  throw new SwarmkeepError(
    "--require-origin, --accept-forged, --fleet and a trust bundle apply only to an owner's key",
    {
      kind: "usage",
      code: "option-conflict",
      advice: "Give the owner's key with --key, or leave them out for data of a registrar's shards.",
    },
  );
}
