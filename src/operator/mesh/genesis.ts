/** The genesis document: the initial state of a mesh, signed by the root CA (docs/protocol/ledger.md, section 1.1). */
import { AbiCoder, getAddress, id, isAddress, keccak256 } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { INTERFACES, type NamedAddresses } from "../../ledger/contracts.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { domainSeparator, statementDigest } from "../../base/statements/eip712.js";
import { isScope } from "../../base/statements/scope.js";
import { secondsOf } from "../../base/statements/text.js";
import { MAXIMUM_CANDIDATES } from "../proposals/kinds/grant.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";

/** A candidate for the committee; `swarmkeep validator init` writes its `member.json`. */
export interface GenesisMember {
  /** Checksummed. */
  readonly account: string;
  /** The id of the validator's operator: `0x` and 64 hex digits. Each operator may have one candidate. */
  readonly operator: string;
  /**
   * The operator's name, whose keccak256 is `operator`. It is untrusted text, and missing in files from older versions.
   */
  readonly name?: string;
}

/** Returns the id of the operator with this name; undefined for a text that has no encoding in UTF-8. */
export function operatorOf(name: string): string | undefined {
  return /^\P{Cs}*$/u.test(name) ? id(name) : undefined;
}

/** A tenant and its first grant. */
export interface GenesisRegistrar {
  readonly account: string;
  readonly scopes: readonly string[];
  readonly indexes: bigint;
  /** Number of its devices that may become candidates for the committee. */
  readonly candidates: bigint;
  /** Seconds since 1970. */
  readonly expiry: bigint;
}

export interface GenesisDocument {
  readonly meshId: string;
  readonly contracts: Omit<NamedAddresses, "anchor">;
  readonly parameters: MeshParameters;
  readonly members: readonly GenesisMember[];
  readonly registrars: readonly GenesisRegistrar[];
}

/** Converts a document for contract calls, whose lists are not read-only. */
export function genesisStruct({ meshId, contracts, parameters, members, registrars }: GenesisDocument) {
  return {
    meshId,
    contracts: { ...contracts },
    parameters: { ...parameters },
    members: members.map(({ account, operator }) => ({ account, operator })),
    registrars: registrars.map((registrar) => ({ ...registrar, scopes: [...registrar.scopes] })),
  };
}

/** Returns the EIP-712 digest of the statement Genesis: each part is hashed in its ABI encoding. */
export function genesisDigest(document: GenesisDocument, chainId: bigint, anchor: string): Uint8Array {
  const struct = genesisStruct(document);
  const parts = INTERFACES.anchor.getFunction("submitGenesis")?.inputs[0]?.components ?? [];
  const hashOf = (name: keyof GenesisDocument): Uint8Array => {
    const types = parts.filter((part) => part.name === name);
    return fromHex0x(keccak256(AbiCoder.defaultAbiCoder().encode(types, [struct[name]])));
  };
  const meshId = fromHex0x(document.meshId);
  const separator = domainSeparator({ chainId, verifyingContract: fromHex0x(anchor), meshId });
  return statementDigest(separator, "Genesis", {
    meshId,
    contractsHash: hashOf("contracts"),
    parametersHash: hashOf("parameters"),
    membersHash: hashOf("members"),
    registrarsHash: hashOf("registrars"),
  });
}

export const ACCOUNT: v.Schema<string> = v.pipe(
  v.string("an address"),
  v.check(
    (text) => isAddress(text),
    ({ input }) =>
      /^0x[0-9a-f]{40}$/i.test(input) ? "an address whose capital letters are its checksum" : "an address",
  ),
  v.transform(getAddress),
);
const OPERATOR = v.pipe(
  v.text("0x and 64 hexadecimal digits, not all zero", /^0x(?!0{64})[0-9a-f]{64}$/i),
  v.transform((text) => text.toLowerCase()),
);
const OPERATOR_NAME = "the name that `validator init --operator` was given, whose hash is `operator`";

export const GENESIS_MEMBER: v.Schema<GenesisMember> = v.pipe(
  v.object({ account: ACCOUNT, operator: OPERATOR, name: v.exactOptional(v.string(OPERATOR_NAME)) }),
  v.forward(
    v.check(({ name, operator }) => name === undefined || operatorOf(name) === operator, OPERATOR_NAME),
    ["name"],
  ),
);

const REGISTRAR = v.object({
  account: ACCOUNT,
  scopes: v.custom<string[]>(
    (list) => Array.isArray(list) && list.length > 0 && list.length <= 8 && list.every(isScopeText),
    "a list of 1 to 8 scopes such as geo:u33d or grp:plant",
  ),
  indexes: v.bigint(`a number of devices from 1 to ${MAXIMUM_INDEXES}`, MAXIMUM_INDEXES, 1),
  candidates: v.optional(v.bigint(`a number of gateways up to ${MAXIMUM_CANDIDATES}`, MAXIMUM_CANDIDATES), 0),
  expiry: v.pipe(
    v.converted("a date such as 2030-12-31 or seconds since 1970", secondsOf),
    v.transform((seconds) => BigInt(seconds)),
  ),
});

/**
 * Parses a validator's `member.json`.
 * @throws SwarmkeepError `bad-member`
 */
export function parseMember(text: string, path: string): GenesisMember {
  return readFile(GENESIS_MEMBER, text, path, "bad-member");
}

/**
 * Parses the file in which a registrar requests its first grant.
 * @throws SwarmkeepError `bad-registrar`
 */
export function parseRegistrar(text: string, path: string): GenesisRegistrar {
  return readFile(REGISTRAR, text, path, "bad-registrar");
}

/**
 * Checks the candidates, in the order of the genesis: each account and operator only once. @throws SwarmkeepError
 * `too-few-members`, `member-twice`
 */
export function expectMembers(members: readonly GenesisMember[], committeeSize: number): void {
  if (members.length < committeeSize) {
    throw new SwarmkeepError(
      `a committee of ${committeeSize} seats needs at least as many members, not ${members.length}`,
      {
        kind: "usage",
        code: "too-few-members",
        advice:
          "Provide one --member file for each validator (`swarmkeep validator init` writes it), or lower committeeSize.",
        details: { committeeSize, members: members.length },
      },
    );
  }
  const seen = new Set<string>();
  for (const { account, operator } of members) {
    if (seen.has(account) || seen.has(operator)) {
      throw new SwarmkeepError(`the account ${account} or its operator ${operator} is listed twice`, {
        kind: "usage",
        code: "member-twice",
        advice: "Each operator has one candidate, and each candidate a separate account.",
        details: { account, operator },
      });
    }
    seen.add(account).add(operator);
  }
}

function isScopeText(value: unknown): boolean {
  return typeof value === "string" && isScope(value);
}

function readFile<T>(schema: v.Schema<T>, text: string, path: string, code: string): T {
  const refused = (problem: string, field: string): SwarmkeepError =>
    new SwarmkeepError(`${path}: ${problem}`, {
      kind: "usage",
      code,
      advice: "Correct this field in a text editor; docs/reference/settings.md explains all fields.",
      details: { path, field },
    });
  return v.readEdited(
    schema,
    text,
    v.quoting((problem, wrong) => refused(problem, wrong?.name ?? "file")),
  );
}
