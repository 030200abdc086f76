/** Dissolutions: the root CA and the committee together end a mesh, which frees all stakes. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { ZeroAddress } from "ethers";

import { SwarmkeepError } from "../../../base/statements/errors.js";
import { formatEther } from "../../../base/statements/ether.js";
import { when } from "../../../base/statements/time.js";
import { expectRemedies } from "../../../committee/client/older-contracts.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { parseAddress } from "../../../ledger/address.js";
import { expectInForce, halvesOf, readRoots } from "../../mesh/root-state.js";
import { badStatement } from "../proposal-fields.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface DissolutionFields {
  /** The account that may claim the rest of the reward pool. */
  readonly beneficiary: string;
  readonly expiry: bigint;
  /**
   * The root key's signature, added only on submission. If the file contained it, a thief of the committee's shares
   * could dissolve the mesh without approval.
   */
  readonly rootSignature?: Uint8Array;
}

interface DissolveOptions {
  readonly beneficiary?: string;
  readonly lifetime: string;
}

export type DissolutionProposal = Proposal<"Dissolution", DissolutionFields>;

/** Whether an account has a balance or a transaction. The creation of a contract counts as its first transaction. */
async function isUsed({ endpoint: { provider } }: MeshLedger, account: string): Promise<boolean> {
  return (await provider.getTransactionCount(account)) > 0 || (await provider.getBalance(account)) > 0n;
}

export const DISSOLUTION = new ProposalKind<"Dissolution", DissolutionFields, DissolveOptions>({
  name: "dissolution",
  statements: ["Dissolution"],
  whileMoving: true,
  isPermanent: true,
  command: {
    name: "dissolve",
    description:
      "propose to end the mesh permanently; with --statement, add the root CA's and the committee's signatures and submit it",
    options: [["--beneficiary <address>", "the account that gets the rest of the reward pool"], LIFETIME],
  },
  async propose(ledger, options) {
    const beneficiary = options.beneficiary && parseAddress(options.beneficiary, "--beneficiary");
    if (!beneficiary || beneficiary === ZeroAddress) throw optionMissing("dissolve", "a --beneficiary other than zero");
    // Without its checksum, only the chain can show that the address has no typing error.
    if (options.beneficiary !== beneficiary && !(await isUsed(ledger, beneficiary))) {
      throw new SwarmkeepError(
        `--beneficiary ${options.beneficiary} has no checksum, and was never used on this chain`,
        {
          kind: "usage",
          code: "bad-address",
          advice:
            "Check it for typing errors, or copy it from its wallet with its capital letters, which are a checksum.",
        },
      );
    }
    return { beneficiary, expiry: expiryOf(options) };
  },
  read(file) {
    const beneficiary = file.address("beneficiary");
    if (beneficiary === ZeroAddress) throw badStatement("beneficiary", beneficiary);
    return { beneficiary, expiry: file.time("expiry") };
  },
  describe: ({ meshId, chainId, anchor, beneficiary, expiry }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, anchor at ${anchor}`,
    "  ends      permanently: no certificate, revocation head, recovery or move follows, and its devices need another mesh",
    "  frees     all stakes: each validator runs `swarmkeep validator exit`, and `withdraw` after the unbonding time",
    `  leaves    the rest of its reward pool to ${beneficiary}`,
    `  submitted until ${when(Number(expiry))}`,
  ],
  async notes(ledger, { beneficiary }) {
    const { contracts } = ledger;
    if ((await contracts.anchor.beneficiary()) === ZeroAddress) {
      const unused = `The beneficiary ${beneficiary} was never used on this chain: check that somebody has its key.`;
      const pool = `The reward pool has ${formatEther(await contracts.rewards.unallotted())}.`;
      return (await isUsed(ledger, beneficiary)) ? [pool] : [pool, unused];
    }
    const owed = formatEther(await contracts.rewards.owed(beneficiary));
    return [
      `The mesh is dissolved. The beneficiary can claim ${owed}: with \`swarmkeep mesh claim\` if it is the founder's account.`,
    ];
  },
  async signByRoot(ledger, root, proposal, digest) {
    expectInForce(root, await readRoots(ledger));
    const name = `dissolution-${bytesToHex(digest.subarray(0, 4))}`;
    return { ...proposal, rootSignature: await root.sign(name, digest) };
  },
  call({ beneficiary, expiry, rootSignature }) {
    if (rootSignature === undefined) throw new TypeError("the root key signs a dissolution before it is submitted");
    return {
      method: "dissolve",
      values: [beneficiary, expiry, ...halvesOf(rootSignature)],
      action: "dissolve the mesh",
    };
  },
  expectCurrent: (ledger) => expectRemedies(ledger, "dissolve it", "Then propose the dissolution.", "canDissolve"),
});
