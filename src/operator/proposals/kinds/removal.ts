/** Removals: a validator that lost its keys is no longer drawn, and another one takes its operator's name. */
import { ZeroAddress, id } from "ethers";

import * as v from "../../../base/encoding/schema.js";
import { quotedText } from "../../../base/statements/text.js";
import { expectRemedies } from "../../../committee/client/older-contracts.js";
import { parseAddress } from "../../../ledger/address.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { operatorOf, parseMember } from "../../mesh/genesis.js";
import { expectAdmissible, hasPermanentSeat, seatNotes } from "../../validators/seats.js";
import { proposeJoining, readJoining, writeJoining } from "../joining.js";
import type { JoiningFields } from "../node-change.js";
import { badStatement } from "../proposal-fields.js";
import { LIFETIME, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface RemovalFields {
  readonly account: string;
  /** The account to admit for the same operator; the zero address for none. */
  readonly replacement: string;
  /** The name of its operator. The statement does not contain it, so it is shown only after a check on the ledger. */
  readonly name?: string;
  /** Whether the node of `name` leaves a consortium's ledger. */
  readonly nodeLeaves?: true;
  /** The node that takes its place. */
  readonly joining?: JoiningFields;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
}

interface RemoveOptions {
  readonly operator?: string;
  readonly account?: string;
  readonly member?: string;
  readonly lifetime: string;
}

const expectRemovals = (ledger: MeshLedger): Promise<void> =>
  expectRemedies(ledger, "remove a validator", "Until then, `swarmkeep mesh admit` works under another operator name.");

/** Returns an operator's validator, which has to be `named` if that is given. @throws SwarmkeepError `other-operator` */
async function validatorOf(ledger: MeshLedger, operator: string, who: string, named?: string): Promise<string> {
  const account = await ledger.contracts.registry.candidateOf(operator);
  if (account !== ZeroAddress && account === (named ?? account)) return account;
  const found = account === ZeroAddress ? "no validator" : `the validator ${account}, not ${named}`;
  throw otherOperator(`${who} has ${found}`, operator);
}

function otherOperator(message: string, operator: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "usage",
    code: "other-operator",
    advice:
      "`swarmkeep mesh status` shows the operators. A replacement needs the same name in `validator init --operator`; for a new operator, use `swarmkeep mesh admit`.",
    details: { operator },
  });
}

export const REMOVAL = new ProposalKind<"Removal", RemovalFields, RemoveOptions>({
  name: "removal",
  statements: ["Removal"],
  isPermanent: true,
  command: {
    name: "remove",
    description:
      "propose to remove or replace a validator; with --statement, collect the committee's signature and submit it",
    options: [
      ["--operator <name>", "the operator whose validator is removed, together with its node of a consortium's ledger"],
      ["--account <address>", "the validator to remove; by default that of --operator, or of the operator in --member"],
      ["--member <file>", "member.json of its replacement, made with the same `validator init --operator`"],
      LIFETIME,
    ],
  },
  async propose(ledger, options, read) {
    const named = options.account === undefined ? undefined : parseAddress(options.account, "--account");
    const { operator: name, member: path } = options;
    if ((named ?? name ?? path) === undefined) throw optionMissing("remove", "--operator, --account or --member");
    await expectRemovals(ledger);
    const fields = { replacement: ZeroAddress, expiry: expiryOf(options) };
    if (path === undefined) {
      if (name === undefined) return { ...fields, account: named as string };
      const account = await validatorOf(ledger, id(name), `the operator ${quotedText(name)}`, named);
      return { ...fields, account, name, nodeLeaves: true };
    }
    const text = await read(path);
    const member = parseMember(text, path);
    if (name !== undefined && id(name) !== member.operator) {
      throw otherOperator(`${path} does not belong to the operator ${quotedText(name)}`, member.operator);
    }
    const account = await validatorOf(ledger, member.operator, `the operator in ${path}`, named);
    const replaced = { ...fields, account, replacement: member.account };
    if (name !== undefined) return { ...replaced, name, nodeLeaves: true, ...(await proposeJoining(ledger, text)) };
    return { ...replaced, ...(member.name !== undefined && { name: member.name }) };
  },
  read(file) {
    const [account, replacement] = [file.address("account"), file.address("replacement")];
    const [name, nodeLeaves] = [file.optional("name", v.string()), file.optional("nodeLeaves", v.oneOf([true]))];
    const { joining } = readJoining(file);
    if (nodeLeaves && name === undefined) throw badStatement("name", name);
    if (joining && (!nodeLeaves || replacement === ZeroAddress)) throw badStatement("joining", file.value("joining"));
    const optional = {
      ...(name !== undefined && { name }),
      ...(nodeLeaves && { nodeLeaves }),
      ...(joining && { joining }),
    };
    return { account, replacement, ...optional, expiry: file.time("expiry") };
  },
  write: writeJoining,
  nodeChange: ({ name, nodeLeaves, joining, replacement }) =>
    name === undefined || nodeLeaves === undefined
      ? undefined
      : { name, leaves: true, joins: joining && { ...joining, account: replacement } },
  // Only the ledger shows that the node and the account have the same operator.
  needsLedger: ({ nodeLeaves }) => nodeLeaves === true,
  describe: ({ meshId, chainId, registry, account, replacement, expiry }) => [
    `The validator ${account} is removed permanently`,
    ...(replacement === ZeroAddress ? [] : [`  and       ${replacement} may register for the same operator`]),
    `  submitted until ${when(Number(expiry))}`,
    `  in mesh   ${meshId}, chain ${chainId}, validator registry ${registry}`,
    "It is never drawn again. Only its own account can withdraw its stake.",
  ],
  async notes(ledger, { account, name }) {
    const { operator } = await ledger.contracts.registry.validator(account);
    const named = name !== undefined && operatorOf(name) === operator ? [`Its operator is ${quotedText(name)}.`] : [];
    return [...named, ...(await seatNotes(ledger, account))];
  },
  async expectCurrent(ledger, { account, replacement, name }) {
    await expectRemovals(ledger);
    const { registry } = ledger.contracts;
    const { operator } = await registry.validator(account);
    if (account === ZeroAddress || (await registry.candidateOf(operator)) !== account) {
      throw new SwarmkeepError(`the account ${account} is not a validator: it is unknown, has left, or was removed`, {
        kind: "refused",
        code: "not-a-candidate",
        advice: "`swarmkeep mesh status` lists the validators.",
        details: { account },
      });
    }
    if (name !== undefined && operatorOf(name) !== operator) throw badStatement("name", name);
    if (await hasPermanentSeat(ledger, account)) {
      throw new SwarmkeepError(`the validator ${account} would keep its seat: the mesh was founded without epochs`, {
        kind: "refused",
        code: "no-rotation",
        advice:
          "Move the mesh to contracts with epochSeconds above 0 (`swarmkeep mesh migrate`), or have the root CA name another committee (`swarmkeep mesh recover`).",
        details: { account },
      });
    }
    if (replacement !== ZeroAddress) await expectAdmissible(ledger, replacement, operator, account);
  },
  call: ({ account, replacement, expiry }) => ({
    method: "remove",
    values: [account, replacement, expiry],
    action: "remove the validator",
  }),
});
