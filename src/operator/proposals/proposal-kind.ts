/**
 * Proposals: statements that the swarm signs only if the validators' operators approve them
 * (docs/protocol/certificates.md, section 4). A kind of proposal is one definition of its file, description, command
 * and call. `kinds.ts` lists them.
 */
import { Contract, getAddress } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { signatureStruct } from "../../ledger/points.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { PATH, type StatementRequest, decodePartialAnswer, encodeStatementRequest } from "../../committee/core/api.js";
import type { RepairApproval } from "../../committee/core/repair.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import {
  type ContractStatement,
  STATEMENTS,
  type StatementValues,
  type AcceptingContract,
  domainSeparator,
  statementDigest,
  acceptingContract,
  isForContract,
} from "../../base/statements/eip712.js";
import { when } from "../../base/statements/time.js";
import {
  type MeshLedger,
  acceptingAddress,
  blockTime,
  assertNotMoving,
  withLedger,
} from "../../committee/client/ledger.js";
import { expectGoverning } from "../../committee/client/key-standing.js";
import type { RootAuthority } from "../mesh/root-ca.js";
import { type Signers, askPatiently, gatherSwarmSignature } from "../../ca/client/swarm-signature.js";
import type { NodeChange } from "./node-change.js";
import { ProposalFields, type ProposalDomain, badStatement } from "./proposal-fields.js";

/** A proposal: the mesh, the address of the contract in whose domain it is signed, and the fields of its kind. */
export type Proposal<Name extends ContractStatement, Fields> = ProposalDomain & {
  readonly [Role in AcceptingContract<Name>]: string;
} & Fields;

/** The call that submits a proposal: its arguments without the signature, which comes last. */
export interface ProposalCall {
  readonly method: string;
  readonly values: readonly unknown[];
  /** Description for errors and logs: "admit the candidate". */
  readonly action: string;
}

/** `swarmkeep mesh <name>`, which creates a proposal, or with `--statement` collects the signature and submits it. */
export interface ProposalCommand {
  readonly name: string;
  /** Whether the command does more than to propose and submit, and is therefore registered by its own file. */
  readonly isCustom?: boolean;
  readonly description: string;
  /** Flags, their description and default. `--out` and `--statement` are added to every kind. */
  readonly options: readonly (readonly [flags: string, description: string, byDefault?: string])[];
  /** The step that has to follow the submission. */
  readonly next?: string;
}

/** Definition of one kind of proposal. */
export interface ProposalDefinition<Name extends ContractStatement, Fields, Options> {
  /** Its files are `<name>.json`, and begin with the kind `swarmkeep-<name>/<version>`. */
  readonly name: string;
  /** The signed statement for each version of the file, from 1 on. */
  readonly statements: readonly [Name, ...Name[]];
  /** Version of the file; by default 1. */
  version?(fields: Fields): number;
  readonly command: ProposalCommand;
  /** Whether the current contracts accept this proposal also while the mesh moves to others. */
  readonly whileMoving?: boolean;
  /** Whether its effect cannot be undone: the command then asks at a terminal before it submits. */
  readonly isPermanent?: boolean;
  /**
   * Returns the fields from the command's options and the ledger. @param read returns the text of a file named by an
   * option
   */
  propose(ledger: MeshLedger, options: Options, read: (path: string) => Promise<string>): Fields | Promise<Fields>;
  /** Returns the fields of a file. @throws SwarmkeepError `bad-statement`, naming the field */
  read(file: ProposalFields, version: number): Fields;
  /** Overrides how fields are serialised in the file. By default, integers are written as JSON numbers. */
  write?(proposal: Proposal<Name, Fields>): Readonly<Record<string, unknown>>;
  /**
   * Splits a proposal that needs several statements, each with its own transaction. `values`, `call` and
   * `expectCurrent` receive one part at a time. An approval covers all parts, and submission skips parts that are
   * already on the ledger.
   */
  parts?(proposal: Proposal<Name, Fields>): readonly Proposal<Name, Fields>[];
  /** Returns values of the statement that are not fields of the same name. */
  values?(proposal: Proposal<Name, Fields>): StatementValues;
  /** Returns the change of the operator's ledger node that an approval includes, if any. */
  nodeChange?(proposal: Proposal<Name, Fields>): NodeChange | undefined;
  /** Returns the repair of a share that an approval includes, if any. */
  repair?(proposal: Proposal<Name, Fields>): RepairApproval | undefined;
  /** Returns the effect of an approval, in lines. */
  describe(proposal: Proposal<Name, Fields>): readonly string[];
  /**
   * Returns extra description lines based on the ledger's state. They are shown on proposal, approval and submission.
   */
  notes?(ledger: MeshLedger, proposal: Proposal<Name, Fields>): Promise<readonly string[]>;
  /** Adds the root CA's signature over `digest` to an approved proposal, if the contract requires it too. */
  signByRoot?(
    ledger: MeshLedger,
    root: RootAuthority,
    proposal: Proposal<Name, Fields>,
    digest: Uint8Array,
  ): Promise<Proposal<Name, Fields>>;
  call(proposal: Proposal<Name, Fields>, ledger: MeshLedger): ProposalCall | Promise<ProposalCall>;
  /** Throws if the ledger would not accept the proposal: when it is made, approved with a mesh file, and submitted. */
  expectCurrent?(ledger: MeshLedger, proposal: Proposal<Name, Fields>): Promise<void>;
  /** Returns results in addition to the transaction. */
  outcome?(
    ledger: MeshLedger,
    proposal: Proposal<Name, Fields>,
    receipt: Receipt,
  ): Promise<Readonly<Record<string, bigint>>>;
  /** Returns whether an operator cannot judge the proposal without `changes`. */
  needsLedger?(proposal: Proposal<Name, Fields>): boolean;
  /** Returns the changes by the proposal, read from the mesh's chain, for an operator who has to approve it. */
  changes?(proposal: Proposal<Name, Fields>, mesh: MeshFile): Promise<readonly string[]>;
}

/** Common content of proposals of all kinds. */
export interface Proposed extends ProposalDomain {
  /** Checksummed address of the contract in whose domain it is signed. */
  readonly contract: string;
  /** The statement in the form in which validators are asked to sign it. */
  readonly request: StatementRequest;
  /** The statements after the first, if the proposal has several parts. */
  readonly further: readonly StatementRequest[];
  /** The account that must own the target grant of any transfer that uses `ANY_GRANT`. */
  readonly recipient?: string;
  /** Effect of an approval, apart from `nodeChange`. */
  readonly description: string;
  readonly nodeChange?: NodeChange | undefined;
  readonly repair?: RepairApproval | undefined;
}

/** Returns the EIP-712 digest that the committee signs. */
export function proposedDigest({ chainId, meshId, contract, request: first }: Proposed, request = first): Uint8Array {
  const separator = domainSeparator({ chainId, meshId: fromHex0x(meshId), verifyingContract: fromHex0x(contract) });
  return statementDigest(separator, request.name, request.values);
}

/** A proposal kind with its type parameters erased, for code that handles every kind. */
export interface AnyProposalKind {
  readonly fileName: string;
  readonly command: ProposalCommand;
  readonly isPermanent: boolean;
  /** Whether the submission needs the root CA's signature, and so the founder's folder. */
  readonly needsRoot: boolean;
  isOf(file: ProposalFields): boolean;
  propose(ledger: MeshLedger, options: object, read: (path: string) => Promise<string>): Promise<ProposalDomain>;
  format(proposal: ProposalDomain): string;
  parse(text: string): ProposalDomain;
  proposed(proposal: ProposalDomain): Proposed;
  signedByRoot(ledger: MeshLedger, root: RootAuthority, proposal: ProposalDomain): Promise<ProposalDomain>;
  submit(
    ledger: MeshLedger,
    validators: Signers,
    sender: TransactionSender,
    proposal: ProposalDomain,
  ): Promise<Submitted>;
  expectPossible(ledger: MeshLedger, proposal: ProposalDomain): Promise<unknown>;
  notes(ledger: MeshLedger, proposal: ProposalDomain): Promise<readonly string[]>;
  needsLedger(proposal: ProposalDomain): boolean;
  changes(proposal: ProposalDomain, mesh: MeshFile): Promise<readonly string[]>;
}

/** Result of a submitted proposal. */
export interface Submitted {
  /** The receipt of the last transaction. */
  readonly receipt: Receipt;
  /** Kind-specific results, such as the number of a new grant. */
  readonly outcome: Readonly<Record<string, bigint>>;
}

export class ProposalKind<
  Name extends ContractStatement,
  Fields extends object,
  Options extends object,
> implements AnyProposalKind {
  readonly #definition: ProposalDefinition<Name, Fields, Options>;
  readonly #contractName: AcceptingContract<Name>;

  constructor(definition: ProposalDefinition<Name, Fields, Options>) {
    this.#definition = definition;
    this.#contractName = acceptingContract(definition.statements[0]);
  }

  /** Default file name of a proposal. */
  get fileName(): string {
    return `${this.#definition.name}.json`;
  }

  get command(): ProposalCommand {
    return this.#definition.command;
  }

  get isPermanent(): boolean {
    return this.#definition.isPermanent === true;
  }

  get needsRoot(): boolean {
    return this.#definition.signByRoot !== undefined;
  }

  /** Creates a proposal for a mesh, if the ledger would accept it. @param read returns the text of a file named by an option */
  async propose(
    ledger: MeshLedger,
    options: Options,
    read: (path: string) => Promise<string>,
  ): Promise<Proposal<Name, Fields>> {
    const { mesh } = ledger;
    const place = { meshId: toHex0x(mesh.meshId), chainId: mesh.chainId };
    const accepting = { [this.#contractName]: this.#domainAddress(ledger) };
    const fields = await this.#definition.propose(ledger, options, read);
    const proposal = { ...place, ...accepting, ...fields } as Proposal<Name, Fields>;
    await this.expectPossible(ledger, proposal);
    return proposal;
  }

  format(proposal: Proposal<Name, Fields>): string {
    const { chainId, ...fields } = proposal;
    const shown = Object.entries({ ...fields, ...this.#definition.write?.(proposal) }).map(([name, value]) => [
      name,
      typeof value === "bigint" ? Number(value) : value,
    ]);
    const kind = this.#kinds()[this.#versionOf(proposal) - 1];
    return `${JSON.stringify({ kind, ...Object.fromEntries(shown), chainId: chainId.toString() }, undefined, 2)}\n`;
  }

  /** Returns whether a file is of this kind. */
  isOf(file: ProposalFields): boolean {
    return this.#kinds().some((kind) => kind === file.kind);
  }

  /**
   * Parses a proposal file of this kind.
   * @throws SwarmkeepError `bad-statement`, naming the field
   */
  parse(text: string): Proposal<Name, Fields> {
    const file = new ProposalFields(text);
    if (!this.isOf(file)) throw badStatement("kind", file.kind);
    const version = this.#kinds().findIndex((kind) => kind === file.kind) + 1;
    const accepting = { [this.#contractName]: file.address(this.#contractName) };
    return { ...file.place(), ...accepting, ...this.#definition.read(file, version) } as Proposal<Name, Fields>;
  }

  proposed(proposal: Proposal<Name, Fields>): Proposed {
    const [request, ...further] = this.#partsOf(proposal).map((part) => this.#requestOf(part));
    return {
      meshId: proposal.meshId,
      chainId: proposal.chainId,
      contract: this.#contractOf(proposal),
      request: request as StatementRequest,
      further,
      description: this.#definition.describe(proposal).join("\n"),
      nodeChange: this.#definition.nodeChange?.(proposal),
      repair: this.#definition.repair?.(proposal),
    };
  }

  /** Returns the EIP-712 digest that the committee signs, of the first part if there are several. */
  digest(proposal: Proposal<Name, Fields>): Uint8Array {
    return proposedDigest(this.proposed(proposal));
  }

  /**
   * Returns the proposal with the root CA's signature, if its kind needs one.
   * @throws SwarmkeepError `root-signature-needed`, `root-not-in-force`, and those of `expectPossible`
   */
  async signedByRoot(
    ledger: MeshLedger,
    root: RootAuthority,
    proposal: Proposal<Name, Fields>,
  ): Promise<Proposal<Name, Fields>> {
    const { signByRoot } = this.#definition;
    if (signByRoot === undefined) return proposal;
    await this.expectPossible(ledger, proposal);
    return signByRoot(ledger, root, proposal, this.digest(proposal));
  }

  /**
   * Checks all that the ledger will check, except the signature. @returns the parts that are not on the ledger yet
   * @throws SwarmkeepError `wrong-mesh`, `proposal-outdated`, `mesh-moving`, `keys-disabled`, `mesh-dissolved`, and
   *   those of its kind
   */
  async expectPossible(ledger: MeshLedger, proposal: Proposal<Name, Fields>): Promise<Proposal<Name, Fields>[]> {
    const { expectCurrent, parts, whileMoving = false } = this.#definition;
    await expectGoverning(ledger);
    const open: Proposal<Name, Fields>[] = [];
    for (const part of this.#partsOf(proposal)) {
      if (parts !== undefined && (await this.#isSubmitted(ledger, part))) continue;
      await expectCurrent?.(ledger, part);
      open.push(part);
    }
    if (!whileMoving) assertNotMoving(ledger);
    this.#expectMesh(ledger, proposal);
    if (open.length === 0) throw outdated("it was submitted before");
    const { expiry } = proposal as { readonly expiry?: bigint };
    if (expiry !== undefined && expiry < (await blockTime(ledger.endpoint))) {
      throw outdated(`it expired at ${when(Number(expiry))}`);
    }
    return open;
  }

  /**
   * Collects the committee's signature over a proposal and submits both.
   * @throws SwarmkeepError `too-few-parts`, those of `expectPossible`, and ledger errors
   */
  async submit(
    ledger: MeshLedger,
    validators: Signers,
    sender: TransactionSender,
    proposal: Proposal<Name, Fields>,
  ): Promise<Submitted> {
    const { call, outcome } = this.#definition;
    const receipts: Receipt[] = [];
    for (const part of await this.expectPossible(ledger, proposal)) {
      const { method, values, action } = await call(part, ledger);
      const signature = signatureStruct(await swarmSignature(validators, this.proposed(part)));
      const data = INTERFACES[this.#contractName].encodeFunctionData(method, [...values, signature]);
      receipts.push(await sender.send({ to: acceptingAddress(ledger, this.#contractName), data, action }));
    }
    const receipt = receipts.at(-1) as Receipt;
    return { receipt, outcome: (await outcome?.(ledger, proposal, receipt)) ?? {} };
  }

  needsLedger(proposal: Proposal<Name, Fields>): boolean {
    return this.#definition.needsLedger?.(proposal) ?? false;
  }

  async notes(ledger: MeshLedger, proposal: Proposal<Name, Fields>): Promise<readonly string[]> {
    return (await this.#definition.notes?.(ledger, proposal)) ?? [];
  }

  /**
   * Returns the changes by a proposal, read from the mesh's chain, for an operator who has to approve it.
   * @throws the errors of `expectPossible`
   */
  async changes(proposal: Proposal<Name, Fields>, mesh: MeshFile): Promise<readonly string[]> {
    const { changes } = this.#definition;
    if (changes !== undefined) return changes(proposal, mesh);
    return withLedger(mesh, async (ledger) => {
      await this.expectPossible(ledger, proposal);
      return this.notes(ledger, proposal);
    });
  }

  #partsOf(proposal: Proposal<Name, Fields>): readonly Proposal<Name, Fields>[] {
    return this.#definition.parts?.(proposal) ?? [proposal];
  }

  #requestOf(part: Proposal<Name, Fields>): StatementRequest {
    const { statements, values } = this.#definition;
    const name = statements[this.#versionOf(part) - 1] as Name;
    const given: Readonly<Record<string, unknown>> = { ...part, ...values?.(part) };
    const labels = STATEMENTS[name].split(",").map((field) => field.split(" ")[1] as string);
    const signed = labels.map((label) => [
      label,
      typeof given[label] === "string" ? fromHex0x(given[label]) : given[label],
    ]);
    return { name, values: Object.fromEntries(signed) as StatementRequest["values"] };
  }

  #contractOf(proposal: Proposal<Name, Fields>): string {
    return (proposal as Readonly<Record<string, unknown>>)[this.#contractName] as string;
  }

  /** Returns the address of the contract in whose domain the statement is signed. */
  #domainAddress(ledger: MeshLedger): string {
    const { addresses } = isForContract(this.#definition.statements[0]) ? ledger : ledger.places.first;
    return getAddress(acceptingAddress({ mesh: ledger.mesh, addresses }, this.#contractName));
  }

  async #isSubmitted(ledger: MeshLedger, part: Proposal<Name, Fields>): Promise<boolean> {
    const name = this.#contractName;
    const contract = new Contract(acceptingAddress(ledger, name), INTERFACES[name], ledger.endpoint.provider);
    return (await contract.getFunction("statementUsed")(this.digest(part))) === true;
  }

  #expectMesh(ledger: MeshLedger, proposal: Proposal<Name, Fields>): void {
    const { meshId, chainId } = proposal;
    const [{ mesh }, contract] = [ledger, this.#contractOf(proposal)];
    if (meshId === toHex0x(mesh.meshId) && chainId === mesh.chainId && contract === this.#domainAddress(ledger)) return;
    throw new SwarmkeepError(
      `the proposal is for mesh ${meshId} on chain ${chainId} with ${this.#contractName} at ${contract}, not for this mesh`,
      {
        kind: "usage",
        code: "wrong-mesh",
        advice: "Give --mesh the mesh file of the proposal's mesh.",
        details: { meshId, chainId, contract },
      },
    );
  }

  /** Values of the file's field `kind`, by version from 1 on. */
  #kinds(): readonly string[] {
    const { name, statements } = this.#definition;
    return statements.map((_, i) => `swarmkeep-${name}/${i + 1}`);
  }

  #versionOf(proposal: Fields): number {
    return this.#definition.version?.(proposal) ?? 1;
  }
}

/** Collects the committee's signature over a proposal of one statement, 96 bytes. */
export function swarmSignature(validators: Signers, proposed: Proposed): Promise<Uint8Array> {
  const body = encodeStatementRequest(proposed.request);
  return gatherSwarmSignature(validators, proposedDigest(proposed), async (client, signal) => {
    // A large revocation has more statements than a validator's rate limit permits at once.
    const request = { method: "POST", path: PATH.statement, body, signal } as const;
    return decodePartialAnswer((await askPatiently(() => client.request(request), signal)).body);
  });
}

/** Option of most kinds: validity of the statement on the ledger. */
export const LIFETIME = ["--lifetime <time>", "how long the proposal can be submitted to the ledger", "7d"] as const;

/** Returns the expiry that `--lifetime` gives, in seconds since 1970. @throws SwarmkeepError `bad-duration` */
export function expiryOf({ lifetime }: { readonly lifetime: string }): bigint {
  return BigInt(Math.floor(Date.now() / 1000) + parseDuration(lifetime, "--lifetime"));
}

/**
 * Returns the usage error for a command that lacks required options.
 * @param options required options for creating a proposal
 */
export function optionMissing(command: string, options: string): SwarmkeepError {
  return new SwarmkeepError(`swarmkeep mesh ${command} requires ${options}, or --statement`, {
    kind: "usage",
    code: "option-missing",
    advice: `See \`swarmkeep mesh ${command} --help\`.`,
  });
}

/** Error for a proposal that was made for an earlier state of the ledger. */
export function outdated(why: string): SwarmkeepError {
  return new SwarmkeepError(`the ledger no longer accepts this proposal: ${why}`, {
    kind: "refused",
    code: "proposal-outdated",
    advice: "Create a new proposal, and have the operators approve it.",
  });
}
