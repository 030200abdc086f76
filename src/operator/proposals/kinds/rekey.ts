/** Re-keys: the committee generates new group keys. */
import { namingNotes } from "../../../committee/client/older-contracts.js";
import { RELEASES } from "../../../ledger/release.js";
import { when } from "../../../base/statements/time.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, outdated } from "../proposal-kind.js";
import { rekeyNotes } from "../rekey-notes.js";

interface RekeyFields {
  /** The next generation. */
  readonly generation: bigint;
  /**
   * Number of the newest key ceremony at the time of the proposal; undefined for contracts of release 1, which do not
   * use it.
   */
  readonly ceremony?: bigint | undefined;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
}

export type RekeyProposal = Proposal<"Rekey" | "RekeyAfter", RekeyFields>;

/** Upper bound for generations, small enough to be exact in JSON. */
const MAXIMUM_GENERATION = 2 ** 32;

export const REKEY = new ProposalKind<"Rekey" | "RekeyAfter", RekeyFields, { readonly lifetime: string }>({
  name: "rekey",
  statements: ["Rekey", "RekeyAfter"],
  whileMoving: true,
  isPermanent: true,
  version: ({ ceremony }) => (ceremony === undefined ? 1 : 2),
  command: {
    name: "rekey",
    description: "propose new group keys; with --statement, collect the committee's signature and start the ceremony",
    options: [LIFETIME],
    next: "once `swarmkeep mesh status` shows the new generation, the founder runs `swarmkeep mesh certify`, and with a P-256 issuer then `swarmkeep mesh issuer renew`",
  },
  async propose(ledger, options) {
    return {
      generation: (await ledger.contracts.groupKeys.generation()) + 1n,
      ceremony: await ceremonyToFollow(ledger),
      expiry: expiryOf(options),
    };
  },
  read: (file, version) => ({
    generation: file.count("generation", MAXIMUM_GENERATION),
    ...(version === 1 ? {} : { ceremony: file.count("ceremony", Number.MAX_SAFE_INTEGER) }),
    expiry: file.time("expiry"),
  }),
  describe: ({ meshId, chainId, generations, generation, ceremony, expiry }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, generations at ${generations}`,
    `  creates   group keys of generation ${generation}, signed by the current ones`,
    `  submitted until ${when(Number(expiry))}${ceremony === undefined ? "" : `, unless another key ceremony follows number ${ceremony}`}`,
  ],
  notes: async (ledger) => [...(await namingNotes(ledger)), ...(await rekeyNotes(ledger))],
  call: ({ generation, expiry }) => ({
    method: "startRekey",
    values: [generation, expiry],
    action: "start the re-key",
  }),
  async expectCurrent(ledger, { ceremony }) {
    if (ceremony === undefined || ceremony === (await ceremonyToFollow(ledger))) return;
    throw outdated("a key ceremony has begun since the proposal was made");
  },
});

/** Returns the number of the newest key ceremony if the contracts bind a re-key to it. */
export async function ceremonyToFollow(ledger: MeshLedger): Promise<bigint | undefined> {
  const isBound = RELEASES[await ledger.release()].rekey === "RekeyAfter";
  return isBound ? ledger.contracts.ceremony.current() : undefined;
}
