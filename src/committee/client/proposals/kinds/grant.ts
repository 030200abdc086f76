/** Grants: permission for a registrar to register devices. */
import { randomBytes } from "node:crypto";

import { AbiCoder, keccak256 } from "ethers";

import { fromHex0x, toHex0x } from "../../../../base/encoding/hex.js";
import { MAXIMUM_WORDS } from "../../../../ca/core/drl-tree.js";
import { parseAddress } from "../../../../base/ledger/address.js";
import { checkedScope, parseCount } from "../../../../base/runtime/option-values.js";
import { isScope } from "../../../../base/statements/scope.js";
import { when } from "../../../../base/statements/time.js";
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

interface GrantOptions {
  readonly registrar?: string;
  readonly scope?: readonly string[];
  readonly indexes?: string;
  readonly candidates: string;
  readonly expiresIn: string;
}

/** Limit of one grant: the ledger counts candidates in a byte. */
export const MAXIMUM_CANDIDATES = 255;
/** Limit of a mesh, and so of one grant: each index has a bit in a list for which members make heads. */
export const MAXIMUM_INDEXES = 256 * MAXIMUM_WORDS;

export const GRANT = new ProposalKind<"Grant", GrantFields, GrantOptions>({
  name: "grant",
  statements: ["Grant"],
  command: {
    name: "grant",
    description: "propose a grant to a registrar; with --statement, collect the swarm's signature and submit it",
    options: [
      ["--registrar <address>", "account of the registrar"],
      ["--scope <scope...>", "scopes, such as geo:u33d or grp:plant/line-2"],
      ["--indexes <number>", "number of devices that it may register"],
      ["--candidates <number>", "number of gateways among them that may become candidates for the committee", "0"],
      ["--expires-in <time>", "period in which it may register them", "365d"],
    ],
  },
  propose(_, options) {
    const { registrar, scope, indexes, candidates } = options;
    if (registrar === undefined || scope === undefined || indexes === undefined) {
      throw optionMissing("grant", "--registrar, --scope and --indexes");
    }
    const scopes = scope.map(checkedScope);
    return {
      registrar: parseAddress(registrar, "--registrar"),
      scopes,
      indexes: BigInt(parseCount(indexes, "--indexes", MAXIMUM_INDEXES)),
      candidates: BigInt(parseCount(candidates, "--candidates", MAXIMUM_CANDIDATES)),
      expiry: expiryOf(options),
      salt: toHex0x(randomBytes(32)),
    };
  },
  read(file) {
    const scopes = file.value("scopes");
    const isList = Array.isArray(scopes) && scopes.length >= 1 && scopes.length <= 8;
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
  describe: ({ meshId, chainId, fleets, registrar, scopes, indexes, candidates, expiry }) => [
    `The account ${registrar} may register up to ${indexes} devices`,
    `  within    ${scopes.join(", ")}`,
    `  until     ${when(Number(expiry))}`,
    ...(candidates === 0n ? [] : [`  of which  ${candidates} gateways may become candidates for the committee`]),
    `  in mesh   ${meshId}, chain ${chainId}, fleet registry ${fleets}`,
    "Each of these devices can get certificates of this mesh. The ledger accepts the grant once.",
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
