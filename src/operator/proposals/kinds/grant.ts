/** Grants: permission for a registrar to register devices, and to have own names certified. */
import { randomBytes } from "node:crypto";

import { AbiCoder, keccak256 } from "ethers";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { CRL_ENTRY_BYTES, CRL_ROOM } from "../../../ca/core/crl-room.js";
import { MAXIMUM_INDEXES } from "../../../ca/core/drl-tree.js";
import { checkedNameSpace } from "../../../base/encoding/x509/name-spaces.js";
import { DEVICE_NAME_OPTIONS, type DeviceNameOptions, deviceNameSpaces } from "../../names/device-name-options.js";
import { meshNames } from "../../names/mesh-names.js";
import { expectGrantable, isOfHosts, nameSpaceOfScope, scopeOfNameSpace } from "../../../ca/core/names/name-grants.js";
import { describeSpace, spaceWarnings } from "../../../ca/core/names/space-words.js";
import { isOfUsages } from "../../../ca/core/profiles/profile-spaces.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { parseAddress } from "../../../ledger/address.js";
import { GRANT_COUNTING } from "../../../ledger/release.js";
import { checkedScope, parseCount } from "../../../base/runtime/option-values.js";
import { isScope } from "../../../base/statements/scope.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../../base/statements/x509.js";
import { LASTING_EXPIRY, grantEndText } from "../../../base/statements/grant-term.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { badStatement } from "../proposal-fields.js";
import { type Proposal, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface GrantFields {
  readonly registrar: string;
  readonly scopes: readonly string[];
  /** Number of devices. */
  readonly indexes: bigint;
  /** Number of these devices that may become candidates for the committee. */
  readonly candidates: bigint;
  /** Seconds since 1970. */
  readonly expiry: bigint;
  /** `0x` and 64 digits. */
  readonly salt: string;
}

export type GrantProposal = Proposal<"Grant", GrantFields>;

interface GrantOptions extends DeviceNameOptions {
  readonly registrar?: string;
  readonly scope?: readonly string[];
  readonly domain?: readonly string[];
  readonly indexes?: string;
  readonly gatewayCandidates: string;
  readonly lifetime?: string;
}

/** Limit of one grant (`MAXIMUM_SCOPES` of contracts/FleetRegistry.sol); each name space or usage counts as a scope. */
export const MAXIMUM_SCOPES = 8;
/** Limit of one grant: the ledger counts candidates in a byte. */
export const MAXIMUM_CANDIDATES = 255;

/** Returns the expiry of a new grant, in seconds since 1970. @throws SwarmkeepError `bad-duration` */
export function grantExpiryOf({ lifetime }: { readonly lifetime?: string }): bigint {
  return lifetime === undefined ? BigInt(LASTING_EXPIRY) : expiryOf({ lifetime });
}

const namesIn = (scopes: readonly string[]): string[] => scopes.flatMap((scope) => nameSpaceOfScope(scope) ?? []);

/** States the worst case, since the registrar chooses lifetimes and quotas, and all tenants share one CRL. */
function crlLine(indexes: bigint): string {
  const entries = Math.min(Number(indexes) * MAXIMUM_SERIALS_PER_DEVICE, CRL_ROOM);
  const megabytes = Math.ceil((entries * CRL_ENTRY_BYTES) / 100_000) / 10;
  return `By revoking or holding them, it can add up to ${entries} entries (${megabytes} MB) to the CRL that all tenants fetch.`;
}

/** Rejects names that an earlier grant already covers, since validators would ignore them. @throws Refusal */
async function expectNamesFree(
  ledger: MeshLedger,
  { registrar, scopes }: Pick<GrantFields, "registrar" | "scopes">,
): Promise<void> {
  const spaces = namesIn(scopes);
  if (spaces.length === 0) return;
  const rights = { ...(await meshNames(ledger)), registrar };
  for (const space of spaces) expectGrantable(space, rights);
}

/** States what `expectNamesFree` has checked. */
function namesNote(spaces: readonly string[]): string[] {
  if (spaces.every(isOfUsages)) return [];
  return spaces.some(isOfHosts)
    ? ["The root CA permits the domains and ranges, and no other registrar has one of these names."]
    : ["No other registrar has one of these names."];
}

export const GRANT = new ProposalKind<"Grant", GrantFields, GrantOptions>({
  name: "grant",
  statements: ["Grant"],
  command: {
    name: "grant",
    description: "propose a grant to a registrar; with --statement, collect the committee's signature and submit it",
    options: [
      ["--registrar <address>", "account of the registrar; on its own machine, by default its own"],
      ["--scope <scope...>", "scopes, such as geo:u33d or grp:plant/line-2"],
      ["--domain <name...>", "DNS domains and IP ranges that the root CA permits"],
      ...DEVICE_NAME_OPTIONS,
      [
        "--indexes <number>",
        "with --scope: number of devices that it may register; contracts of release 2 count each batch as a multiple of 256",
      ],
      [
        "--gateway-candidates <number>",
        "number of gateways among them that may become candidates for the committee",
        "0",
      ],
      [
        "--lifetime <time>",
        "how long the registrar may register devices and use the names (default: as long as the root)",
      ],
    ],
  },
  propose(_, options) {
    const { scope = [], domain = [], gatewayCandidates } = options;
    const spaces = [...domain.map(checkedNameSpace), ...deviceNameSpaces(options)];
    // The ledger requires at least one device index, even in a grant that only gives names.
    const { indexes = scope.length === 0 ? "1" : undefined } = options;
    if (options.registrar === undefined || scope.length + spaces.length === 0 || indexes === undefined) {
      throw optionMissing("grant", "--registrar, --scope and --indexes (or --registrar and names, such as --domain)");
    }
    const scopes = [...scope.map(checkedScope), ...new Set(spaces.map(scopeOfNameSpace))];
    if (scopes.length > MAXIMUM_SCOPES) {
      throw new SwarmkeepError(`a grant has up to ${MAXIMUM_SCOPES} scopes, names and usages, not ${scopes.length}`, {
        kind: "usage",
        code: "bad-scope",
        advice: "Propose several grants.",
      });
    }
    const registrar = parseAddress(options.registrar, "--registrar");
    return {
      registrar,
      scopes,
      indexes: BigInt(parseCount(indexes, "--indexes", MAXIMUM_INDEXES)),
      candidates: BigInt(parseCount(gatewayCandidates, "--gateway-candidates", MAXIMUM_CANDIDATES)),
      expiry: grantExpiryOf(options),
      salt: toHex0x(randomBytes(32)),
    };
  },
  read(file) {
    const scopes = file.value("scopes");
    const isList = Array.isArray(scopes) && scopes.length >= 1 && scopes.length <= MAXIMUM_SCOPES;
    if (!isList || !scopes.every((scope) => typeof scope === "string" && isScope(scope))) {
      throw badStatement("scopes", scopes);
    }
    return {
      registrar: file.address("registrar"),
      scopes: scopes as string[],
      indexes: file.count("indexes", MAXIMUM_INDEXES),
      candidates: file.count("candidates", MAXIMUM_CANDIDATES, 0),
      expiry: file.time("expiry"),
      salt: file.word("salt"),
    };
  },
  values: ({ scopes }) => ({
    scopesHash: fromHex0x(keccak256(AbiCoder.defaultAbiCoder().encode(["string[]"], [scopes]))),
  }),
  describe({ meshId, chainId, fleets, registrar, scopes, indexes, candidates, expiry }) {
    const [names, others] = [namesIn(scopes), scopes.filter((scope) => nameSpaceOfScope(scope) === undefined)];
    const hosts = names.filter(isOfHosts);
    return [
      others.length === 0 && indexes === 1n
        ? `The account ${registrar} gets no scope for devices, but the one index that every grant needs,`
        : `The account ${registrar} may register up to ${indexes} devices`,
      ...(others.length === 0 ? [] : [`  within    ${others.join(", ")}`]),
      ...(hosts.length === 0 ? [] : [`  and has   all names in ${hosts.join(", ")}, for its servers and devices`]),
      ...names.flatMap((space) => (isOfHosts(space) ? [] : `  and has   ${describeSpace(space)}`)),
      `  until     ${grantEndText(expiry)}`,
      ...(candidates === 0n ? [] : [`  of which  ${candidates} gateways may become candidates for the committee`]),
      `  in mesh   ${meshId}, chain ${chainId}, fleet registry ${fleets}`,
      "Each of these devices can get certificates of this mesh. The ledger accepts the grant once.",
      "An approval of this grant lapses after seven days.",
      ...(names.length === hosts.length
        ? []
        : ["It can put these names and usages into the certificates of all its devices."]),
      ...(others.length === 0 ? [] : [crlLine(indexes)]),
      ...spaceWarnings(names),
    ];
  },
  expectCurrent: expectNamesFree,
  notes: async (ledger, { scopes }) => [
    ...namesNote(namesIn(scopes)),
    ...(namesIn(scopes).length === scopes.length
      ? []
      : [`At these contracts, ${GRANT_COUNTING[await ledger.release()]}.`]),
  ],
  call: ({ registrar, scopes, indexes, candidates, expiry, salt }) => ({
    method: "giveGrant",
    values: [{ registrar, scopes: [...scopes], indexes, candidates, expiry, salt }],
    action: "give the grant",
  }),
  async outcome({ contracts }, { registrar }, { blockNumber }) {
    const given = await contracts.fleets.queryFilter(
      contracts.fleets.filters.GrantGiven(undefined, registrar),
      blockNumber,
      blockNumber,
    );
    return { grantId: given.at(-1)?.args.grantId ?? 0n };
  },
});
