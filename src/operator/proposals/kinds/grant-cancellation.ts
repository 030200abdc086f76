/** Cancellations of grants: a registrar whose key is lost or stolen loses its grants, its names and its fleets. */
import { ZeroAddress } from "ethers";

import { expectRemedies } from "../../../committee/client/older-contracts.js";
import { parseAddress } from "../../../ledger/address.js";
import { isConsortium } from "../../../ledger/halt-notice.js";
import { when } from "../../../base/statements/time.js";
import { MAXIMUM_NUMBERS, grantsAndFleets, noGrant, numbersOf, grantInForce } from "../../../fleet/grants.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { LIFETIME, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface CancellationFields {
  /** Grant ids in ascending order. One statement is signed for each. */
  readonly grants: readonly bigint[];
  /** Seconds since 1970; the ledger accepts the statements until then. */
  readonly expiry: bigint;
}

interface CancelOptions {
  readonly registrar?: string;
  readonly grant?: readonly string[];
  readonly lifetime: string;
}

const expectCancellations = (ledger: MeshLedger): Promise<void> =>
  expectRemedies(ledger, "cancel a grant", "Until then, `swarmkeep mesh revoke` revokes the grant's devices.");

async function hasRoster({ mesh, endpoint }: MeshLedger): Promise<boolean> {
  return mesh.ownNode === true && isConsortium(endpoint, Number(await endpoint.send("eth_blockNumber", [])));
}

/** A registrar that keeps its node of a consortium's ledger can still send transactions, and fill the sites' disks. */
const nodeNotes = ({ grants }: CancellationFields): string[] => [
  "The cancellation leaves the registrar its ledger node and its coin. After a theft, each operator also runs `swarmkeep chain remove NAME`; `swarmkeep chain status` lists the names.",
  `A new account gets equal grants and the fleets with: swarmkeep mesh replace-registrar --grant ${grants.join(" ")} --new-registrar ACCOUNT`,
];

export const GRANT_CANCELLATION = new ProposalKind<"GrantCancellation", CancellationFields, CancelOptions>({
  name: "grant-cancellation",
  statements: ["GrantCancellation"],
  // Allowed during a move, which replays cancellations at the successor.
  whileMoving: true,
  isPermanent: true,
  command: {
    name: "cancel-grant",
    description: "propose to cancel grants; with --statement, collect the committee's signature and submit it",
    options: [
      ["--registrar <address>", "all grants of this account, also expired ones"],
      ["--grant <number...>", "these grants"],
      LIFETIME,
    ],
  },
  async propose(ledger, options) {
    if ((options.registrar === undefined) === (options.grant === undefined)) {
      throw optionMissing("cancel-grant", "either --registrar or --grant");
    }
    const registrar = options.registrar === undefined ? undefined : parseAddress(options.registrar, "--registrar");
    await expectCancellations(ledger);
    const expiry = expiryOf(options);
    if (registrar === undefined) return { grants: numbersOf(options.grant ?? [], "--grant"), expiry };
    const own = [...(await grantsAndFleets(ledger)).grants.values()].filter((one) => one.registrar === registrar);
    if (own.length === 0) throw noGrant(registrar);
    return {
      grants: numbersOf(
        own.map(({ grantId }) => grantId),
        "--grant",
      ),
      expiry,
    };
  },
  read: (file) => ({ grants: file.numbers("grants", MAXIMUM_NUMBERS), expiry: file.time("expiry") }),
  write: ({ grants }) => ({ grants: grants.map(Number) }),
  parts: (proposal) => proposal.grants.map((grantId) => ({ ...proposal, grants: [grantId] })),
  values: ({ grants: [grantId = 0n] }) => ({ grantId }),
  describe: ({ meshId, chainId, fleets, grants, expiry }) => [
    `${grants.length === 1 ? `Grant ${grants[0]} is` : `Grants ${grants.join(", ")} are`} cancelled permanently`,
    `  submitted until ${when(Number(expiry))}`,
    `  in mesh   ${meshId}, chain ${chainId}, fleet registry ${fleets}`,
    "The registrar loses their names and fleets. The devices keep renewing their certificates.",
  ],
  async notes(ledger, proposal) {
    const { grants, fleets } = await grantsAndFleets(ledger);
    const ofGrants = proposal.grants.map((grantId) => {
      const { registrar = ZeroAddress } = grants.get(grantId) ?? {};
      const own = [...fleets.values()].filter((fleet) => fleet.grantId === grantId).map(({ fleetId }) => fleetId);
      const rest =
        own.length === 0
          ? "no fleet"
          : `the fleets ${own.join(", ")}; for another registrar: swarmkeep mesh transfer --from-grant ${grantId} --grant NEW`;
      return `Grant ${grantId}${registrar === ZeroAddress ? "" : ` of ${registrar}`} has ${rest}`;
    });
    return [...ofGrants, ...((await hasRoster(ledger)) ? nodeNotes(proposal) : [])];
  },
  async expectCurrent(ledger, { grants: [grantId = 0n] }) {
    await expectCancellations(ledger);
    await grantInForce(ledger, grantId);
  },
  call: ({ grants: [grantId], expiry }) => ({
    method: "cancelGrant",
    values: [grantId, expiry],
    action: `cancel grant ${grantId}`,
  }),
});
