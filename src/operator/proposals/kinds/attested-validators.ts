/** Decisions whether validators have to be attested, and as devices of which fleet. */
import { AttestationLog__factory } from "../../../../typechain-types/factories/AttestationLog__factory.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { parseCount } from "../../../base/runtime/option-values.js";
import { deviceOfOperator } from "../../../base/statements/device-operator.js";
import { when } from "../../../base/statements/time.js";
import { type MeshLedger, acceptingAddress } from "../../../committee/client/ledger.js";
import { LIFETIME, ProposalKind, expiryOf, optionMissing, outdated } from "../proposal-kind.js";
import { batchesOfFleet } from "../../../committee/client/mesh-state.js";

interface AttestedValidatorsFields {
  /** 0 if validators need not be attested. */
  readonly fleetId: bigint;
  /** Number of this decision, from 1. */
  readonly decision: bigint;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
}

interface AttestedValidatorsOptions {
  readonly fleet?: string;
  readonly none?: boolean;
  readonly lifetime: string;
}

/** Upper bound for fleet and decision numbers, small enough to be exact in JSON. */
const MAXIMUM = 2 ** 32;
const NAME = "attested-validators";

const logOf = (ledger: MeshLedger) =>
  AttestationLog__factory.connect(acceptingAddress(ledger, "attestations"), ledger.endpoint.provider);

export const ATTESTED_VALIDATORS = new ProposalKind<
  "AttestedValidators",
  AttestedValidatorsFields,
  AttestedValidatorsOptions
>({
  name: NAME,
  statements: ["AttestedValidators"],
  command: {
    name: NAME,
    description:
      "propose that validators have to be attested; with --statement, collect the committee's signature and submit it",
    options: [
      ["--fleet <fleet>", "validators have to be gateways of this fleet that satisfy its appraisal policy"],
      ["--none", "validators need not be attested any longer"],
      LIFETIME,
    ],
  },
  async propose(ledger, options) {
    if ((options.fleet === undefined) !== (options.none === true))
      throw optionMissing(NAME, "either --fleet or --none");
    const fleetId = BigInt(options.fleet === undefined ? 0 : parseCount(options.fleet, "--fleet", MAXIMUM, 1));
    return { fleetId, decision: (await logOf(ledger).decisions()) + 1n, expiry: expiryOf(options) };
  },
  read: (file) => ({
    fleetId: file.count("fleetId", MAXIMUM, 0),
    decision: file.count("decision", MAXIMUM),
    expiry: file.time("expiry"),
  }),
  describe: ({ meshId, chainId, attestations, fleetId, expiry }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, attestation log at ${attestations}`,
    fleetId === 0n
      ? "  requires  no attestation of validators"
      : `  requires  that validators are attested gateways of fleet ${fleetId}: its registrar decides what they may run`,
    `  submitted until ${when(Number(expiry))}, or until another such decision by the committee`,
  ],
  call: ({ fleetId, expiry }) => ({
    method: "requireAttestedValidators",
    values: [fleetId, expiry],
    action: "decide on attested validators",
  }),
  async expectCurrent(ledger, { fleetId, decision }) {
    if (decision !== (await logOf(ledger).decisions()) + 1n) {
      throw outdated("the committee has decided on attested validators since the proposal was made");
    }
    await expectPossible(ledger, fleetId);
  },
});

/** Checks that a committee can be formed afterwards. @throws SwarmkeepError `no-policy`, `too-few-gateways` */
async function expectPossible(ledger: MeshLedger, fleetId: bigint): Promise<void> {
  if (fleetId === 0n) return;
  if ((await logOf(ledger).policyOf(fleetId)).term === 0n) {
    throw new SwarmkeepError(`fleet ${fleetId} has no appraisal policy on the ledger`, {
      kind: "refused",
      code: "no-policy",
      advice: "Its registrar sets one with `swarmkeep attest policy set`.",
      details: { fleet: Number(fleetId) },
    });
  }
  const seats = Number(await ledger.contracts.rotation.seats());
  const gateways = await gatewaysOf(ledger, fleetId);
  if (gateways >= seats) return;
  throw new SwarmkeepError(`committees have ${seats} seats, but fleet ${fleetId} has ${gateways} candidates`, {
    kind: "usage",
    code: "too-few-gateways",
    advice:
      "Have more gateways of the fleet become candidates first, or reduce the seats with `swarmkeep mesh resize`.",
    details: { seats, gateways },
  });
}

/** Returns the number of eligible candidates that are devices of a fleet, and not on hold. */
async function gatewaysOf(ledger: MeshLedger, fleetId: bigint): Promise<number> {
  const { registry } = ledger.contracts;
  const batches = await batchesOfFleet(ledger, fleetId);
  let found = 0;
  for (const account of await registry.candidates()) {
    const device = deviceOfOperator((await registry.validator(account)).operator);
    if (device === undefined || !batches.some(({ base, count }) => device >= base && device < base + count)) continue;
    if ((await registry.eligibleAmong([account])) === 1n && !(await logOf(ledger).isHeld(device))) found++;
  }
  return found;
}
