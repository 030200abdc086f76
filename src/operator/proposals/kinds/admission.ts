/** Admissions: an account may register as a validator. */
import * as v from "../../../base/encoding/schema.js";
import { quotedText } from "../../../base/statements/text.js";
import { when } from "../../../base/statements/time.js";
import { operatorOf, parseMember } from "../../mesh/genesis.js";
import { expectAdmissible } from "../../validators/seats.js";
import { proposeJoining, readJoining, writeJoining } from "../joining.js";
import type { JoiningFields } from "../node-change.js";
import { badStatement } from "../proposal-fields.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface AdmissionFields {
  /** The candidate. */
  readonly account: string;
  /** The id of the validator's operator: `0x` and 64 hex digits. */
  readonly operator: string;
  /** The name whose hash is `operator`; missing in files of older versions. */
  readonly name?: string;
  /** Its node, which needs `name`. */
  readonly joining?: JoiningFields;
  /** Seconds since 1970; the ledger accepts the admission until then. */
  readonly expiry: bigint;
}

export type AdmissionProposal = Proposal<"Admission", AdmissionFields>;

interface AdmitOptions {
  readonly member?: string;
  readonly withoutNode?: boolean;
  readonly lifetime: string;
}

export const ADMISSION = new ProposalKind<"Admission", AdmissionFields, AdmitOptions>({
  name: "admission",
  statements: ["Admission"],
  command: {
    name: "admit",
    description:
      "propose to admit a validator, with its ledger node if it has one; with --statement, collect the committee's signature and submit it",
    options: [
      ["--member <file>", "member.json of the candidate, as `swarmkeep validator init` wrote it"],
      ["--without-node", "admit only the validator, although the member file has a node"],
      LIFETIME,
    ],
  },
  async propose(ledger, options, read) {
    if (options.member === undefined) throw optionMissing("admit", "--member");
    const text = await read(options.member);
    const member = parseMember(text, options.member);
    const joining = options.withoutNode === true || member.name === undefined ? {} : await proposeJoining(ledger, text);
    return { ...member, ...joining, expiry: expiryOf(options) };
  },
  read(file) {
    const [account, operator] = [file.address("account"), file.word("operator")];
    const name = file.optional(
      "name",
      v.text("the operator's name", (text) => operatorOf(text) === operator),
    );
    const fields = { account, operator, ...readJoining(file), expiry: file.time("expiry") };
    if (name !== undefined) return { ...fields, name };
    if (fields.joining !== undefined) throw badStatement("name", name);
    return fields;
  },
  write: writeJoining,
  nodeChange: ({ account, name, joining }) =>
    name === undefined || joining === undefined ? undefined : { name, leaves: false, joins: { ...joining, account } },
  describe: ({ meshId, chainId, registry, account, operator, name, expiry }) => [
    `The account ${account} may register as a validator`,
    `  of        operator ${name === undefined ? operator : quotedText(name)}`,
    `  submitted until ${when(Number(expiry))}`,
    `  in mesh   ${meshId}, chain ${chainId}, validator registry ${registry}`,
    "With a stake it can get a seat in the committee, and so a share of the group keys.",
  ],
  expectCurrent: (ledger, { account, operator }) => expectAdmissible(ledger, account, operator),
  call: ({ account, operator, expiry }) => ({
    method: "admit",
    values: [account, operator, expiry],
    action: "admit the candidate",
  }),
});
