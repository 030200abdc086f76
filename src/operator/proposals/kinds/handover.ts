/** Handovers on request: the committee ends its epoch early, for example so that a restored member signs again. */
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import { expectRemedies } from "../../../committee/client/compat/older-contracts.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { weightedCandidates } from "../../validators/seats.js";
import { LIFETIME, ProposalKind, expiryOf, outdated } from "../proposal-kind.js";

interface HandoverFields {
  /** The epoch that ends. */
  readonly epoch: bigint;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
}

const OTHERWISE =
  "A restored validator also signs again after `swarmkeep mesh rekey`, which needs the root key, or when a certificate period is over.";

export const HANDOVER = new ProposalKind<"Handover", HandoverFields, { readonly lifetime: string }>({
  name: "handover",
  statements: ["Handover"],
  command: {
    name: "handover",
    description:
      "propose to end the epoch now, so that a restored validator signs again; with --statement, collect the committee's signature and submit it",
    options: [LIFETIME],
  },
  propose: async ({ contracts }, options) => ({ epoch: await contracts.groupKeys.epoch(), expiry: expiryOf(options) }),
  read: (file) => ({ epoch: file.count("epoch", Number.MAX_SAFE_INTEGER), expiry: file.time("expiry") }),
  describe: ({ meshId, chainId, rotation, epoch, expiry }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, rotation at ${rotation}`,
    `  handover  epoch ${epoch} ends early: the next committee is drawn, and gets new shares of the same keys`,
    `  submitted until ${when(Number(expiry))}, or until that epoch ends`,
  ],
  async notes({ contracts: { anchor, groupKeys } }) {
    if (!(await groupKeys.inProbation())) return [];
    const due = await anchor.tickTime((await groupKeys.probation()).head);
    return [`  begins    when the committee has passed its probation, from ${when(Number(due))} on`];
  },
  call: ({ epoch, expiry }) => ({ method: "requestHandover", values: [epoch, expiry], action: "request a handover" }),
  // With an approval for a later epoch, a single member could choose when that epoch ends.
  needsLedger: () => true,
  async expectCurrent(ledger, { epoch }) {
    await expectSupported(ledger);
    const { groupKeys, rotation } = ledger.contracts;
    const current = await groupKeys.epoch();
    if (epoch !== current) throw outdated(`it ends epoch ${epoch}, and the committee of epoch ${current} is in office`);
    if ((await rotation.endedEpoch()) === epoch || (await rotation.isFrozen())) {
      throw new SwarmkeepError(`the handover that ends epoch ${epoch} has already been requested, or has begun`, {
        kind: "refused",
        code: "handover-under-way",
        advice: "Wait for it. `swarmkeep committee show` prints the epoch in office.",
        details: { epoch },
      });
    }
    const seats = Number(await rotation.seats());
    const candidates = await weightedCandidates(ledger.contracts, seats);
    if (candidates >= seats) return;
    throw new SwarmkeepError(`a handover needs ${seats} candidates that can be drawn, and there are ${candidates}`, {
      kind: "refused",
      code: "too-few-candidates",
      advice: `Add candidates with \`swarmkeep mesh admit\`. ${OTHERWISE}`,
      details: { seats, candidates },
    });
  },
});

/** @throws SwarmkeepError `no-rotation`, `contracts-too-old` */
async function expectSupported(ledger: MeshLedger): Promise<void> {
  if ((await ledger.contracts.anchor.parameters()).epochSeconds === 0n) {
    throw new SwarmkeepError("the committee of this mesh never hands over: the mesh was founded without epochs", {
      kind: "usage",
      code: "no-rotation",
      advice: OTHERWISE,
    });
  }
  await expectRemedies(ledger, "end an epoch early", `Or wait for the epoch's end. ${OTHERWISE}`, "handsOverOnRequest");
}
