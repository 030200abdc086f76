/** Admissions: an account may register as a validator. */
import * as v from "../../../base/encoding/schema.js";
import { quotedText } from "../../../base/statements/text.js";
import { when } from "../../../base/statements/time.js";
import { operatorOf, parseMember } from "../../mesh/genesis.js";
import { expectAdmissible } from "../../validators/seats.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface AdmissionFields {
  /** The candidate. */
  readonly account: string;
  /** The id of the validator's operator: `0x` and 64 hex digits. */
  readonly operator: string;
  /** The name whose hash is `operator`; missing in files of older versions. */
  readonly name?: string;
  /** Seconds since 1970; the ledger accepts the admission until then. */
  readonly expiry: bigint;
}

export type AdmissionProposal = Proposal<"Admission", AdmissionFields>;

interface AdmitOptions {
  readonly member?: string;
  readonly lifetime: string;
}

export const ADMISSION = new ProposalKind<"Admission", AdmissionFields, AdmitOptions>({
  name: "admission",
  statements: ["Admission"],
  command: {
    name: "admit",
    description: "propose to admit a validator; with --statement, collect the committee's signature and submit it",
    options: [["--member <file>", "member.json of the candidate, as `swarmkeep validator init` wrote it"], LIFETIME],
  },
  async propose(_, options, read) {
    if (options.member === undefined) throw optionMissing("admit", "--member");
    return { ...parseMember(await read(options.member), options.member), expiry: expiryOf(options) };
  },
  read(file) {
    const [account, operator] = [file.address("account"), file.word("operator")];
    const name = file.optional(
      "name",
      v.text("the operator's name", (text) => operatorOf(text) === operator),
    );
    return { account, operator, ...(name !== undefined && { name }), expiry: file.time("expiry") };
  },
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
