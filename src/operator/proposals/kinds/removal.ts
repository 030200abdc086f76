/** Removals: a validator that lost its keys is no longer drawn, and another one takes its operator's name. */
import { ZeroAddress } from "ethers";

import * as v from "../../../base/encoding/schema.js";
import { quotedText } from "../../../base/statements/text.js";
import { expectRemedies } from "../../../committee/client/compat/older-contracts.js";
import { parseAddress } from "../../../ledger/address.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { operatorOf, parseMember } from "../../mesh/genesis.js";
import { expectAdmissible, hasPermanentSeat, seatNotes } from "../../validators/seats.js";
import { badStatement } from "../proposal-fields.js";
import { LIFETIME, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface RemovalFields {
  readonly account: string;
  /** The account to admit for the same operator; the zero address for none. */
  readonly replacement: string;
  /** The name of its operator. The statement does not contain it, so it is shown only after a check on the ledger. */
  readonly name?: string;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
}

interface RemoveOptions {
  readonly account?: string;
  readonly member?: string;
  readonly lifetime: string;
}

const expectRemovals = (ledger: MeshLedger): Promise<void> =>
  expectRemedies(ledger, "remove a validator", "Until then, `swarmkeep mesh admit` works under another operator name.");

export const REMOVAL = new ProposalKind<"Removal", RemovalFields, RemoveOptions>({
  name: "removal",
  statements: ["Removal"],
  isPermanent: true,
  command: {
    name: "remove",
    description:
      "propose to remove or replace a validator; with --statement, collect the committee's signature and submit it",
    options: [
      ["--account <address>", "the validator to remove; by default that of the operator in --member"],
      ["--member <file>", "member.json of its replacement, made with the same `validator init --operator`"],
      LIFETIME,
    ],
  },
  async propose(ledger, options, read) {
    const named = options.account === undefined ? undefined : parseAddress(options.account, "--account");
    if (named === undefined && options.member === undefined) throw optionMissing("remove", "--account or --member");
    await expectRemovals(ledger);
    const expiry = expiryOf(options);
    if (options.member === undefined) return { account: named as string, replacement: ZeroAddress, expiry };
    const member = parseMember(await read(options.member), options.member);
    const account = await ledger.contracts.registry.candidateOf(member.operator);
    if (account !== ZeroAddress && account === (named ?? account))
      return { account, replacement: member.account, ...(member.name !== undefined && { name: member.name }), expiry };
    const found = account === ZeroAddress ? "no validator" : `the validator ${account}, not ${named}`;
    throw new SwarmkeepError(`the operator in ${options.member} has ${found}`, {
      kind: "usage",
      code: "other-operator",
      advice: "Create the replacement with the --operator of the lost validator, or use `swarmkeep mesh admit`.",
      details: { operator: member.operator },
    });
  },
  read(file) {
    const [account, replacement] = [file.address("account"), file.address("replacement")];
    const name = file.optional("name", v.string());
    return { account, replacement, ...(name !== undefined && { name }), expiry: file.time("expiry") };
  },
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
