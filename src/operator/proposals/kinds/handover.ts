/** Handovers on request: the committee ends its epoch early, for example so that a restored member signs again. */
import * as v from "../../../base/encoding/schema.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { visibleText } from "../../../base/statements/text.js";
import { when } from "../../../base/statements/time.js";
import { expectRemedies } from "../../../committee/client/older-contracts.js";
import { type MeshLedger, assertNotMoving } from "../../../committee/client/ledger.js";
import type { RepairApproval } from "../../../committee/core/repair.js";
import { parseAddress } from "../../../ledger/address.js";
import { RELEASES } from "../../../ledger/release.js";
import { askValidators } from "../../mesh/signing-check.js";
import { weightedCandidates } from "../../validators/seats.js";
import { LIFETIME, ProposalKind, expiryOf, outdated } from "../proposal-kind.js";

type Restored = Pick<RepairApproval, "account" | "endpoint">;

interface HandoverFields {
  /** The epoch that ends. */
  readonly epoch: bigint;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
  /** The member whose share the approval releases. The signed statement does not include it. */
  readonly restored?: Restored;
}

interface HandoverOptions {
  readonly lifetime: string;
  readonly restored?: string;
}

const RESTORED = v.object({
  account: v.text("an address", /^0x[0-9a-fA-F]{40}$/),
  endpoint: v.text("host:port", /^[!-~]{1,300}$/),
});

const OTHERWISE =
  "A restored validator also signs again after `swarmkeep mesh rekey`, which needs the root key, or when a certificate period is over.";

export const HANDOVER = new ProposalKind<"Handover", HandoverFields, HandoverOptions>({
  name: "handover",
  statements: ["Handover"],
  command: {
    name: "handover",
    description:
      "propose to end the epoch now, so that a restored validator signs again; with --statement, collect the committee's signature and submit it",
    options: [
      ["--restored <address>", "a member that has lost its share: the approval also lets the other members repair it"],
      LIFETIME,
    ],
  },
  async propose(ledger, options) {
    const fields = { epoch: await ledger.contracts.groupKeys.epoch(), expiry: expiryOf(options) };
    if (options.restored === undefined) return fields;
    return { ...fields, restored: await seatedMember(ledger, parseAddress(options.restored, "--restored")) };
  },
  read(file) {
    const restored = file.optional("restored", RESTORED);
    return {
      epoch: file.count("epoch", Number.MAX_SAFE_INTEGER),
      expiry: file.time("expiry"),
      ...(restored && { restored }),
    };
  },
  describe: ({ meshId, chainId, rotation, epoch, expiry, restored }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, rotation at ${rotation}`,
    `  handover  epoch ${epoch} ends early: the next committee is drawn, and gets new shares of the same keys`,
    ...(restored === undefined
      ? []
      : [
          `  releases  the share of ${restored.account} to the validator at ${restored.endpoint}, on approval`,
          "            confirm with its operator, over another channel, that it has lost its share and runs there",
        ]),
    `  submitted until ${when(Number(expiry))}, or until that epoch ends`,
  ],
  async notes(ledger, { restored }) {
    const { anchor, groupKeys } = ledger.contracts;
    if ((await anchor.parameters()).epochSeconds === 0n || !RELEASES[await ledger.release()].handsOverOnRequest)
      return [
        "  note      this mesh cannot end an epoch early: approve the proposal to release the share, but do not submit it",
      ];
    const warnings = (await membersWithoutShare(ledger)).flatMap((member) => warningOf(member, restored));
    if (!(await groupKeys.inProbation())) return warnings;
    const due = await anchor.tickTime((await groupKeys.probation()).head);
    return [`  begins    when the committee has passed its probation, from ${when(Number(due))} on`, ...warnings];
  },
  repair: ({ restored, epoch, expiry }) => restored && { ...restored, epoch: Number(epoch), expiry: Number(expiry) },
  async call({ epoch, expiry, restored }, ledger) {
    if (restored !== undefined) await expectHandover(ledger, epoch);
    return { method: "requestHandover", values: [epoch, expiry], action: "request a handover" };
  },
  // With an approval for a later epoch, a single member could choose when that epoch ends.
  needsLedger: () => true,
  // A member needs its share also where no handover is possible, as in a move. `call` then refuses the submission.
  whileMoving: true,
  async expectCurrent(ledger, { epoch, restored }) {
    if (restored === undefined) return expectHandover(ledger, epoch);
    await expectEpoch(ledger, epoch);
    const { endpoint } = await seatedMember(ledger, restored.account);
    if (endpoint !== restored.endpoint)
      throw outdated(`${restored.account} has registered another address, ${visibleText(endpoint)}`);
  },
});

/** Returns the members that report that they wait for their shares. Their word is not verified, so it stops nothing. */
async function membersWithoutShare({ contracts }: MeshLedger): Promise<Restored[]> {
  const committee = [...(await contracts.groupKeys.committee())];
  const members = await Promise.all(
    committee.map(async (account) => {
      const { endpoint, tlsPin } = await contracts.registry.validator(account);
      return { account, endpoint, tlsPin };
    }),
  );
  const replies = await askValidators(members, committee);
  return members.filter(({ account }) => {
    const reply = replies.get(account);
    return reply !== undefined && "seat" in reply && reply.condition.cause === "share";
  });
}

function warningOf({ account, endpoint }: Restored, restored: Restored | undefined): string[] {
  return [
    `  WARNING   ${account} at ${visibleText(endpoint)} waits for its share`,
    "            if the handover begins before it logs `the share was repaired`, it misses its dealing and is slashed",
    ...(account === restored?.account
      ? []
      : [`            this proposal releases no share to it: use \`swarmkeep mesh handover --restored ${account}\``]),
  ];
}

/** @throws SwarmkeepError `not-a-member` */
async function seatedMember({ contracts }: MeshLedger, account: string): Promise<Restored> {
  if ((await contracts.groupKeys.committee()).includes(account))
    return { account, endpoint: (await contracts.registry.validator(account)).endpoint };
  throw new SwarmkeepError(`${account} has no seat in the committee, and so no share to repair`, {
    kind: "refused",
    code: "not-a-member",
    advice:
      "Give --restored the account of a member that `swarmkeep mesh status` shows as waiting, or omit the option.",
    details: { account },
  });
}

async function expectEpoch({ contracts }: MeshLedger, epoch: bigint): Promise<void> {
  const current = await contracts.groupKeys.epoch();
  if (epoch !== current) throw outdated(`it ends epoch ${epoch}, and the committee of epoch ${current} is in office`);
}

/** Checks that the ledger would end `epoch` now. */
async function expectHandover(ledger: MeshLedger, epoch: bigint): Promise<void> {
  await expectSupported(ledger);
  await expectEpoch(ledger, epoch);
  const { rotation } = ledger.contracts;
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
  if (candidates >= seats) return assertNotMoving(ledger);
  throw new SwarmkeepError(`a handover needs ${seats} candidates that can be drawn, and there are ${candidates}`, {
    kind: "refused",
    code: "too-few-candidates",
    advice: `Add candidates with \`swarmkeep mesh admit\`. ${OTHERWISE}`,
    details: { seats, candidates },
  });
}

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
