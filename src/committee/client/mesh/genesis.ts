/** The genesis document: the initial state of a mesh, signed by the root CA (docs/protocol.md, section 3.1). */
import { AbiCoder, getAddress, id, keccak256 } from "ethers";

import { fromHex0x } from "../../../base/encoding/hex.js";
import { JsonFields } from "../../../base/encoding/json-fields.js";
import { INTERFACES, type NamedAddresses } from "../../../base/ledger/contracts.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { domainSeparator, statementDigest } from "../../../base/statements/eip712.js";
import { parseJsonObject } from "../../../base/statements/json.js";
import { isScope } from "../../../base/statements/scope.js";
import { secondsOf, visibleText, wholeNumber } from "../../../base/statements/text.js";
import { MAXIMUM_CANDIDATES, MAXIMUM_INDEXES } from "../proposals/kinds/grant.js";
import type { MeshParameters } from "./parameters.js";

/** A candidate for the committee; `swarmkeep validator init` writes its `member.json`. */
export interface GenesisMember {
  /** Checksummed. */
  readonly account: string;
  /** Its operator: `0x` and 64 digits; one candidate for each operator. */
  readonly operator: string;
  /** The operator's name, whose keccak256 is `operator`: a user's text. Files of earlier releases have none. */
  readonly name?: string;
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

/** @throws SwarmkeepError `bad-member` */
export function parseMember(text: string, path: string): GenesisMember {
  const fields = fieldsOf(text, path, "bad-member");
  const operator = fields.value("operator");
  if (typeof operator !== "string" || !/^0x[0-9a-f]{64}$/i.test(operator) || /^0x0{64}$/.test(operator)) {
    throw fields.invalid("operator", "0x and 64 hexadecimal digits, not all zero");
  }
  const member = { account: accountOf(fields), operator: operator.toLowerCase() };
  const name = fields.value("name");
  if (name === undefined) return member;
  // A lone surrogate has no encoding in UTF-8.
  if (typeof name === "string" && !/\p{Cs}/u.test(name) && id(name) === member.operator) return { ...member, name };
  throw fields.invalid("name", "the name that `validator init --operator` was given, whose hash is `operator`");
}

/** @throws SwarmkeepError `bad-registrar` */
export function parseRegistrar(text: string, path: string): GenesisRegistrar {
  const fields = fieldsOf(text, path, "bad-registrar");
  const [scopes, candidates = 0] = [fields.value("scopes"), fields.value("candidates")];
  const address = accountOf(fields);
  if (!Array.isArray(scopes) || scopes.length === 0 || scopes.length > 8 || !scopes.every(isScopeText)) {
    throw fields.invalid("scopes", "a list of 1 to 8 scopes such as geo:u33d or grp:plant");
  }
  const indexes = fields.bigint("indexes", `a number of devices from 1 to ${MAXIMUM_INDEXES}`, MAXIMUM_INDEXES, 1);
  const gateways = wholeNumber(candidates);
  if (gateways === undefined || gateways > MAXIMUM_CANDIDATES) {
    throw fields.invalid("candidates", `a number of gateways to ${MAXIMUM_CANDIDATES}`);
  }
  const expiry = fields.read("expiry", "a date such as 2030-12-31 or seconds since 1970", secondsOf);
  return { account: address, scopes: scopes as string[], indexes, candidates: gateways, expiry: BigInt(expiry) };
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

function accountOf(fields: JsonFields): string {
  const account = fields.value("account");
  try {
    if (typeof account === "string") return getAddress(account);
  } catch {
    // Reported below.
  }
  const isAddress = typeof account === "string" && /^0x[0-9a-f]{40}$/i.test(account);
  throw fields.invalid("account", isAddress ? "an address whose capital letters are its checksum" : "an address");
}

function fieldsOf(text: string, path: string, code: string): JsonFields {
  const refused = (problem: string, field: string): SwarmkeepError =>
    new SwarmkeepError(`${path}: ${problem}`, {
      kind: "usage",
      code,
      advice: "Correct this field in a text editor; docs/reference/settings.md explains all fields.",
      details: { path, field },
    });
  return new JsonFields(
    parseJsonObject(text, (problem) => refused(problem, "file")),
    ({ name, wanted, found = "nothing", line }) =>
      refused(`${line}${name} must be ${wanted}, not ${visibleText(found.slice(0, 100))}`, name),
  );
}
