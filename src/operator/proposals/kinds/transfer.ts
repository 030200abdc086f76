/** Transfers: fleets are put under another grant, whose registrar manages them from then on. */
import { ZeroAddress } from "ethers";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import { expectRemedies } from "../../../committee/client/older-contracts.js";
import { MAXIMUM_NUMBERS, grantsAndFleets, numbersOf, transferArguments } from "../../../fleet/grants.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { LIFETIME, ProposalKind, expiryOf, optionMissing, outdated } from "../proposal-kind.js";

interface TransferFields {
  /** Fleet ids in ascending order. One statement is signed for each. */
  readonly fleetIds: readonly bigint[];
  readonly grantId: bigint;
  /** Number of the committee's cancellations and transfers when the proposal was made. */
  readonly decisions: bigint;
  /** Seconds since 1970; the ledger accepts the statements until then. */
  readonly expiry: bigint;
}

interface TransferOptions {
  readonly fleet?: readonly string[];
  readonly fromGrant?: readonly string[];
  readonly grant?: string;
  readonly lifetime: string;
}

/** Upper bound for grant and decision numbers, small enough to be exact in JSON. */
const MAXIMUM = 2 ** 32;

const expectTransfers = (ledger: MeshLedger): Promise<void> =>
  expectRemedies(ledger, "transfer a fleet", "Until then, `swarmkeep mesh revoke` revokes its devices.");

export const TRANSFER = new ProposalKind<"FleetTransfer", TransferFields, TransferOptions>({
  name: "transfer",
  statements: ["FleetTransfer"],
  // Allowed during a move, which replays transfers at the successor.
  whileMoving: true,
  command: {
    name: "transfer",
    description:
      "propose to give fleets to another registrar; with --statement, collect the committee's signature and submit it",
    options: [
      ["--fleet <fleet...>", "names or numbers of the fleets"],
      ["--from-grant <number...>", "all fleets of these grants"],
      ["--grant <number>", "the new registrar's grant, which contains the scopes of the fleets"],
      LIFETIME,
    ],
  },
  async propose(ledger, { fleet = [], fromGrant = [], grant, ...options }) {
    if (grant === undefined || fleet.length + fromGrant.length === 0) {
      throw optionMissing("transfer", "--grant, and --fleet or --from-grant");
    }
    const [[grantId = 0n], from] = [numbersOf([grant], "--grant"), numbersOf(fromGrant, "--from-grant")];
    await expectTransfers(ledger);
    const found = [...(await grantsAndFleets(ledger)).fleets.values()].filter((one) => from.includes(one.grantId));
    const fleetIds = numbersOf([...fleet, ...found.map(({ fleetId }) => fleetId)], "--fleet");
    if (fleetIds.length === 0) {
      throw new SwarmkeepError(`no fleet is under grant ${from.join(" or ")}`, {
        kind: "usage",
        code: "no-such-fleet",
        advice: "The explorer shows the grant of each fleet.",
      });
    }
    return { fleetIds, grantId, decisions: await ledger.contracts.fleets.decisionCount(), expiry: expiryOf(options) };
  },
  read: (file) => ({
    fleetIds: file.numbers("fleetIds", MAXIMUM_NUMBERS),
    grantId: file.count("grantId", MAXIMUM),
    decisions: file.count("decisions", MAXIMUM, 0),
    expiry: file.time("expiry"),
  }),
  write: ({ fleetIds }) => ({ fleetIds: fleetIds.map(Number) }),
  parts: (proposal) => proposal.fleetIds.map((fleetId) => ({ ...proposal, fleetIds: [fleetId] })),
  values: ({ fleetIds: [fleetId = 0n] }) => ({ fleetId }),
  describe: ({ meshId, chainId, fleets, fleetIds, grantId, expiry }) => [
    `${fleetIds.length === 1 ? `Fleet ${fleetIds[0]} is` : `Fleets ${fleetIds.join(", ")} are`} put under grant ${grantId}`,
    `  submitted until ${when(Number(expiry))}, or until another transfer of the fleet by the committee`,
    `  in mesh   ${meshId}, chain ${chainId}, fleet registry ${fleets}`,
    "That grant's registrar then manages the devices alone, and can revoke them. `validator approve --mesh` names it.",
  ],
  async notes(ledger, { fleetIds, grantId }) {
    const { grants, fleets } = await grantsAndFleets(ledger);
    const others = fleetIds.flatMap((fleetId) => fleets.get(fleetId) ?? []).filter((one) => one.grantId !== grantId);
    return [
      `Grant ${grantId} belongs to ${grants.get(grantId)?.registrar}.`,
      ...others.map(
        ({ fleetId, registrar }) =>
          `Fleet ${fleetId} now has ${registrar === ZeroAddress ? "no registrar" : `the registrar ${registrar}`}.`,
      ),
    ];
  },
  async expectCurrent(ledger, { fleetIds: [fleetId = 0n], grantId, decisions }) {
    await expectTransfers(ledger);
    const { fleets } = ledger.contracts;
    const count = await fleets.decisionCount();
    // The statement is valid only if the fleet was not transferred since decision number `decisions`. Reject a number
    // that the ledger has not reached, with which the statement could be replayed after later transfers.
    if (decisions > count) throw outdated(`it follows ${decisions} decisions of the committee, but there are ${count}`);
    for (let position = decisions; position < count; position++) {
      const decision = await fleets.decisionAt(position);
      if (decision.fleetId === fleetId)
        throw outdated(`the committee has transferred fleet ${fleetId} since the proposal was made`);
    }
    await transferArguments(ledger, fleetId, grantId);
  },
  call: async ({ fleetIds: [fleetId = 0n], grantId, decisions, expiry }, ledger) => ({
    method: "transferFleet",
    values: [...(await transferArguments(ledger, fleetId, grantId)), decisions, expiry],
    action: `transfer fleet ${fleetId}`,
  }),
});
