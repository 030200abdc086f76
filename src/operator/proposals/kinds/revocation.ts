/** Proposals to revoke devices without their registrar's consent. All contract releases accept them. */
import { toHex0x } from "../../../base/encoding/hex.js";
import { parseAddress } from "../../../ledger/address.js";
import type { Fleet, Projection } from "../../../ledger/projection.js";
import { RELEASES } from "../../../ledger/release.js";
import { MAXIMUM_GAS, mostGas } from "../../../ledger/transaction-cost.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { REVOCATION_REASON_NAMES, findReason, revocationReason } from "../../../base/statements/revocation-reason.js";
import { when } from "../../../base/statements/time.js";
import { grantEndText } from "../../../base/statements/grant-term.js";
import { fleetIn, numbersOf } from "../../../fleet/grants.js";
import {
  type DeviceRange,
  countOfRanges,
  entriesOfRanges,
  mergedRanges,
  overlapOf,
  rangeInWords,
  rangeOfText,
  rangesInParts,
} from "../../../ca/core/device-ranges.js";
import { MAXIMUM_WORDS, WORDS_AT_ONCE, revocationEntriesHash } from "../../../ca/core/revocation.js";
import { type MeshLedger, blockTime } from "../../../committee/client/ledger.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";
import { badStatement } from "../proposal-fields.js";
import { LIFETIME, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface RevocationFields {
  /** Disjoint index ranges, in ascending order. */
  readonly devices: readonly DeviceRange[];
  /** CRLReason of RFC 5280. */
  readonly reason: bigint;
  /** Seconds since 1970; the ledger accepts the statements until then. */
  readonly expiry: bigint;
  /** Whether a statement has `WORDS_AT_ONCE` words instead of `MAXIMUM_WORDS`, as in files of version 2. */
  readonly hasSmallParts?: true;
}

interface RevokeOptions {
  readonly device?: readonly string[];
  readonly fleet?: readonly string[];
  readonly registrar?: string;
  readonly reason: string;
  readonly lifetime: string;
}

/** Limits of one proposal: its file stays below 64 KiB, and it has at most 544 statements. */
const MAXIMUM = { ranges: 2_000, devices: 2 ** 24 } as const;

const isWithinLimits = (devices: readonly DeviceRange[]): boolean =>
  devices.length <= MAXIMUM.ranges && countOfRanges(devices) <= MAXIMUM.devices;

const rangesOf = ({ batches }: Fleet): DeviceRange[] =>
  batches.map(({ base, count }) => [Number(base), Number(base + count) - 1]);

const withRevocations = async (ledger: MeshLedger): Promise<Projection> =>
  (await readMeshState(ledger, { contracts: ["revocations"] })).projection;

export const REVOCATION = new ProposalKind<"Revocation", RevocationFields, RevokeOptions>({
  name: "revocation",
  statements: ["Revocation", "Revocation"],
  version: ({ hasSmallParts }) => (hasSmallParts ? 2 : 1),
  // Allowed during a move, because members copy revocations to the successor.
  whileMoving: true,
  isPermanent: true,
  command: {
    name: "revoke",
    description:
      "propose to revoke devices of any registrar; with --statement, collect the committee's signature and submit it",
    options: [
      ["--device <index...>", "indexes, and ranges such as 256-275"],
      ["--fleet <fleet...>", "all devices that these fleets have now"],
      ["--registrar <address>", "all devices that the fleets of this account have now"],
      ["--reason <reason>", REVOCATION_REASON_NAMES.join(", "), "unspecified"],
      LIFETIME,
    ],
  },
  async propose(ledger, options) {
    if ((options.device ?? options.fleet ?? options.registrar) === undefined) {
      throw optionMissing("revoke", "--device, --fleet or --registrar");
    }
    const reason = BigInt(revocationReason(options.reason));
    const projection = await withRevocations(ledger);
    const devices = namedRanges(projection, options).filter((range) => validIn(projection, [range]) > 0);
    if (devices.length === 0) {
      throw new SwarmkeepError("all of these devices are revoked", {
        kind: "refused",
        code: "already-revoked",
        advice: "No action is needed.",
      });
    }
    if (isWithinLimits(devices)) {
      // Only a chain with the Amsterdam fork needs the smaller parts of version 2.
      const hasSmallParts =
        rangesInParts(devices, WORDS_AT_ONCE).length > 1 && (await mostGas(ledger.endpoint)) !== MAXIMUM_GAS;
      return { devices, reason, expiry: expiryOf(options), ...(hasSmallParts && { hasSmallParts }) };
    }
    throw new SwarmkeepError(
      `a proposal has up to ${MAXIMUM.devices} devices in ${MAXIMUM.ranges} ranges, not ${countOfRanges(devices)} in ${devices.length}`,
      {
        kind: "usage",
        code: "too-many-devices",
        advice: "Split the devices among several proposals with --device ranges, which may span several batches.",
      },
    );
  },
  read(file, version) {
    const [listed, reason] = [file.value("devices"), file.value("reason")];
    const texts: readonly unknown[] = Array.isArray(listed) ? listed : [];
    const devices = texts
      .flatMap((text) => (typeof text === "string" ? [rangeOfText(text)] : []))
      .filter((one) => one !== undefined);
    const merged = mergedRanges(devices);
    if (merged.length === 0 || devices.length !== texts.length || !isWithinLimits(merged)) {
      throw badStatement("devices", listed);
    }
    if (typeof reason !== "string" || findReason(reason) === undefined) throw badStatement("reason", reason);
    return {
      devices: merged,
      reason: BigInt(revocationReason(reason)),
      expiry: file.time("expiry"),
      ...(version === 2 && { hasSmallParts: true as const }),
    };
  },
  write: ({ devices, reason }) => ({
    devices: devices.map(rangeInWords),
    reason: findReason(Number(reason)),
    hasSmallParts: undefined,
  }),
  parts: (proposal) =>
    rangesInParts(proposal.devices, proposal.hasSmallParts ? WORDS_AT_ONCE : MAXIMUM_WORDS).map((devices) => ({
      ...proposal,
      devices,
    })),
  values: ({ devices }) => ({ entriesHash: revocationEntriesHash(entriesOfRanges(devices)) }),
  describe: ({ meshId, chainId, revocations, devices, reason, expiry }) => [
    `${countOfRanges(devices) === 1 ? "1 device is" : `${countOfRanges(devices)} devices are`} revoked permanently`,
    `  indexes   ${devices.map(rangeInWords).join(", ")}`,
    `  reason    ${findReason(Number(reason))}`,
    `  submitted until ${when(Number(expiry))}`,
    `  in mesh   ${meshId}, chain ${chainId}, revocation list ${revocations}`,
    "A revoked device has to be registered again, with a new index.",
  ],
  notes: (ledger, { devices }) => fleetNotes(ledger, devices),
  async expectCurrent({ contracts }, { devices }) {
    const last = devices.at(-1) as DeviceRange;
    if (last[1] >= (await contracts.fleets.nextIndex())) throw noSuchDevice(last);
  },
  call({ devices, reason, expiry }) {
    const { words, masks } = entriesOfRanges(devices);
    const values = [words, masks.map((mask) => toHex0x(mask)), reason, expiry];
    return { method: "revoke", values, action: "revoke the devices" };
  },
});

/** Returns the registered devices that the options name. */
function namedRanges(projection: Projection, { device = [], fleet = [], registrar }: RevokeOptions): DeviceRange[] {
  const all = [...projection.fleets.values()];
  const registered = mergedRanges(all.flatMap(rangesOf));
  const singly = device.flatMap((text) => {
    const range = rangeOfText(text);
    if (range === undefined) {
      throw new SwarmkeepError(`--device must be an index or a range such as 256-275, not ${JSON.stringify(text)}`, {
        kind: "usage",
        code: "bad-device",
        advice: "Use indexes: only the registrar's folder has serial numbers and names.",
      });
    }
    const found = overlapOf(registered, [range]);
    if (found.length === 0) throw noSuchDevice(range);
    return found;
  });
  const fleets = numbersOf(fleet, "--fleet").map((fleetId) => fleetIn(projection, fleetId));
  if (registrar !== undefined) {
    const account = parseAddress(registrar, "--registrar");
    const own = all.filter((one) => one.registrar === account);
    if (own.length === 0) {
      throw new SwarmkeepError(`the account ${account} manages no fleet`, {
        kind: "usage",
        code: "no-such-fleet",
        advice: "If its grant was cancelled, name the fleets with --fleet.",
        details: { registrar: account },
      });
    }
    fleets.push(...own);
  }
  return mergedRanges([...singly, ...fleets.flatMap(rangesOf)]);
}

/** Returns the number of devices that are not revoked. */
function validIn({ bitmap }: Projection, ranges: readonly DeviceRange[]): number {
  let valid = 0;
  for (const [first, last] of ranges)
    for (let index = first; index <= last; index++) valid += Number(!bitmap.isRevoked(index));
  return valid;
}

/**
 * Describes the affected fleets, including devices that a thief of the registrar's key may have added or can still add.
 */
async function fleetNotes(ledger: MeshLedger, devices: readonly DeviceRange[]): Promise<readonly string[]> {
  const [projection, now] = await Promise.all([withRevocations(ledger), blockTime(ledger.endpoint)]);
  const lines: string[] = [];
  const grants = new Set<bigint>();
  for (const fleet of projection.fleets.values()) {
    const own = overlapOf(rangesOf(fleet), devices);
    if (own.length === 0) continue;
    const others = validIn(projection, rangesOf(fleet)) - validIn(projection, own);
    lines.push(
      `Fleet ${fleet.fleetId} has ${countOfRanges(own)} of them, and ${others} other devices that are not revoked.`,
    );
    grants.add(fleet.grantId);
  }
  const { hasRemedies } = RELEASES[await ledger.release()];
  for (const grantId of grants) {
    const { registrar, remaining, expiry } = await ledger.contracts.fleets.grantOf(grantId);
    if (remaining === 0n || expiry < now) continue;
    const end = `${hasRemedies ? "" : "`mesh migrate` and "}\`mesh cancel-grant\``;
    lines.push(
      `${registrar} can register ${remaining} more under grant ${grantId}, until ${grantEndText(expiry)} or ${end}.`,
    );
  }
  return lines;
}

function noSuchDevice(range: DeviceRange): SwarmkeepError {
  return new SwarmkeepError(`the ledger has no device ${rangeInWords(range)}`, {
    kind: "usage",
    code: "no-such-device",
    advice: "Use the indexes of registered devices: the explorer shows those of each fleet.",
  });
}
