/** Resizes: the number of seats of committees. */
import { RELEASES } from "../../../ledger/release.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { parseCount } from "../../../base/runtime/option-values.js";
import {
  MAXIMUM_COMMITTEE,
  MINIMUM_COMMITTEE,
  MINIMUM_OPEN_COMMITTEE,
  OPEN_ADMISSION,
  quorumOf,
} from "../../../base/statements/quorum.js";
import { when } from "../../../base/statements/time.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { weightedCandidates } from "../../validators/seats.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, optionMissing, outdated } from "../proposal-kind.js";

interface ResizeFields {
  /** Seats of each committee from the next draw on. */
  readonly seats: bigint;
  /**
   * Number of this decision, from 1; undefined for contracts of release 1, which accept a resize at any time until it
   * expires.
   */
  readonly decision?: bigint | undefined;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
}

export type ResizeProposal = Proposal<"Resize" | "CommitteeResize", ResizeFields>;

interface ResizeOptions {
  readonly seats?: string;
  readonly lifetime: string;
}

/** Upper bound for decision numbers, small enough to be exact in JSON. */
const MAXIMUM_DECISION = 2 ** 32;

export const RESIZE = new ProposalKind<"Resize" | "CommitteeResize", ResizeFields, ResizeOptions>({
  name: "resize",
  statements: ["Resize", "CommitteeResize"],
  version: ({ decision }) => (decision === undefined ? 1 : 2),
  command: {
    name: "resize",
    description:
      "propose the number of seats of committees; with --statement, collect the committee's signature and submit it",
    options: [["--seats <number>", `${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE}, from the next draw on`], LIFETIME],
  },
  async propose(ledger, options) {
    if (options.seats === undefined) throw optionMissing("resize", "--seats");
    const seats = parseCount(options.seats, "--seats", MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE);
    return { seats: BigInt(seats), decision: await nextDecision(ledger), expiry: expiryOf(options) };
  },
  read: (file, version) => ({
    seats: file.count("seats", MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE),
    ...(version === 1 ? {} : { decision: file.count("decision", MAXIMUM_DECISION) }),
    expiry: file.time("expiry"),
  }),
  describe({ meshId, chainId, rotation, seats, decision, expiry }) {
    const { f, t } = quorumOf(Number(seats));
    return [
      `The mesh ${meshId}`,
      `  of        chain ${chainId}, rotation at ${rotation}`,
      `  seats     ${seats} members in committees from the next draw on: ${t} are needed for a signature, ${f} may fail`,
      `  submitted until ${when(Number(expiry))}${decision === undefined ? "" : ", or until another decision by the committee"}`,
    ];
  },
  call: ({ seats, expiry }) => ({ method: "resize", values: [seats, expiry], action: "resize the committee" }),
  async expectCurrent(ledger, { seats, decision }) {
    if (decision !== undefined && decision !== (await nextDecision(ledger))) {
      throw outdated("the committee has decided on the number of seats since the proposal was made");
    }
    await expectPossible(ledger, Number(seats));
  },
});

/** Returns the number of the next decision; undefined if the contracts do not use it. */
export async function nextDecision(ledger: MeshLedger): Promise<bigint | undefined> {
  const isNumbered = RELEASES[await ledger.release()].resize === "CommitteeResize";
  return isNumbered ? (await ledger.contracts.rotation.decisions()) + 1n : undefined;
}

/**
 * Rejects sizes that the ledger would accept but that cannot work, such as more seats than candidates.
 * @throws SwarmkeepError `bad-seats`, `no-rotation`
 */
async function expectPossible({ contracts }: MeshLedger, seats: number): Promise<void> {
  const { admission, epochSeconds } = await contracts.anchor.parameters();
  if (epochSeconds === 0n) {
    throw new SwarmkeepError("the committee of this mesh is permanent: the mesh was founded without epochs", {
      kind: "usage",
      code: "no-rotation",
      advice: "Committees change only in a mesh that was founded with epochSeconds above 0.",
    });
  }
  const least = Number(admission) === OPEN_ADMISSION ? MINIMUM_OPEN_COMMITTEE : MINIMUM_COMMITTEE;
  const candidates = await weightedCandidates(contracts, seats);
  if (seats >= least && seats <= candidates) return;
  const tooFew = `this mesh has committees of at least ${least}${least > MINIMUM_COMMITTEE ? ", since admission is open" : ""}`;
  throw new SwarmkeepError(
    `the committee cannot have ${seats} seats: ${seats < least ? tooFew : `there are ${candidates} candidates that can be drawn`}`,
    {
      kind: "usage",
      code: "bad-seats",
      advice: `Choose ${least} to ${MAXIMUM_COMMITTEE}, at most the number of candidates; \`swarmkeep mesh admit\` adds candidates.`,
      details: { seats, candidates },
    },
  );
}
