/**
 * Scenario: a key generation of seven honest processes and three members that violate the protocol in every known way.
 */
import { expect } from "chai";

import { encodeDealing } from "../../src/base/crypto/dealing.js";
import { newestCeremony } from "../../src/ledger/newest-ceremony.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { type Cheat, type RunningCheat, startCheat, withBadShare } from "./cheating-member.js";
import { OfflineVerifier, makeFleet, openFrom } from "./devices.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { PHASE, skipWaitFor } from "./phases.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";

const OFFENCE = { badDealing: 0n, badComplaint: 1n, missingDealing: 2n } as const;
const HONEST = 7;

/** Returns any seat except for the dealer's own. */
const victim = (seat: number): number => (seat % 10) + 1;

const copier: Cheat = {
  deals(honest, [other]) {
    if (other === undefined) return [];
    const copied = encodeDealing({ ...honest, ephemeralKey: other.ephemeralKey });
    const tooFew = encodeDealing({ ...honest, g1Commitments: honest.g1Commitments.slice(1) });
    const stolen = encodeDealing(other);
    return [copied, stolen, tooFew];
  },
  accuses: true,
};
const badBlsShare: Cheat = { deals: (honest, _, seat) => [withBadShare(honest, victim(seat), 31)], accuses: false };
const badEdShare: Cheat = { deals: (honest, _, seat) => [withBadShare(honest, victim(seat), 63)], accuses: false };

describe("a key generation with f dishonest members", () => {
  let mesh: ScenarioMesh;
  const cheats: RunningCheat[] = [];
  tellLogsOnFailure(() => mesh);

  /** Ends the two phases that wait for dishonest members, once these have made all their attempts. */
  async function skipWaits(local: ScenarioMesh): Promise<void> {
    const [first] = cheats as [RunningCheat];
    const look = async (): Promise<true | undefined> => {
      const {
        phase = 0n,
        refuted,
        disqualified = 0n,
      } = (await newestCeremony(local.ledger.contracts.ceremony))?.status ?? {};
      const areBothProved = disqualified.toString(2).replaceAll("0", "").length >= 2;
      const isDone = phase === PHASE.deal ? first.refusals.length >= 3 : refuted !== 0n && areBothProved;
      if (isDone)
        await skipWaitFor(local, phase === PHASE.deal ? [first.account] : cheats.map(({ account }) => account));
      return phase > PHASE.complain || undefined;
    };
    await eventually("the complaints are judged", look, 400);
  }

  before(async () => {
    mesh = await ScenarioMesh.found({
      validators: HONEST + 3,
      parameters: RARE_HEADS,
      skipsWaits: true,
      async start(local) {
        const [first, second, third] = local.validators.slice(HONEST) as [
          ValidatorProcess,
          ValidatorProcess,
          ValidatorProcess,
        ];
        await Promise.all(local.validators.slice(0, HONEST).map((validator) => validator.start()));
        cheats.push(
          await startCheat(local, first, copier),
          await startCheat(local, second, badBlsShare),
          await startCheat(local, third, badEdShare),
        );
        await skipWaits(local);
      },
    });
  });
  after(async () => {
    await Promise.all(cheats.map((cheat) => cheat.stop()));
    await mesh?.close();
  });

  it("a copied one-time key, a copied dealing and a wrong number of commitments are refused by the contract", () => {
    const [first] = cheats as [RunningCheat];
    expect(first.refusals.slice(0, 3)).to.deep.equal(["InvalidDealingProof", "InvalidDealingProof", "InvalidLength"]);
  });

  it("each dishonest member is slashed for its offence, and no other one", async () => {
    const [first, second, third] = cheats.map(({ account }) => account) as [string, string, string];
    const { registry } = mesh.ledger.contracts;
    const slashed = (await registry.queryFilter(registry.filters.Slashed())).map(({ args }) => ({
      account: args.account,
      offence: args.offence,
    }));
    expect(slashed).to.have.deep.members([
      { account: first, offence: OFFENCE.missingDealing },
      { account: first, offence: OFFENCE.badComplaint },
      { account: second, offence: OFFENCE.badDealing },
      { account: third, offence: OFFENCE.badDealing },
    ]);
  });

  it("the honest members complete the first attempt without dealings of the others, and certify devices", async () => {
    const { ceremony } = mesh.ledger.contracts;
    const id = await ceremony.current();
    expect((await ceremony.statusOf(id)).attempt).to.equal(1n);
    const [closed] = await ceremony.queryFilter(ceremony.filters.Closed());
    const seats = (await mesh.ledger.contracts.groupKeys.committee()).map((account) => account.toLowerCase());
    const guilty = cheats.map(({ account }) => seats.indexOf(account.toLowerCase()) + 1);
    for (const seat of guilty) expect(((closed?.args.counted ?? 0n) >> BigInt(seat)) & 1n).to.equal(0n);

    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const { agent } = await openFrom(fleet, 0);
    await agent.enrol();
    const verifier = new OfflineVerifier((await mesh.clients()).trust);
    expect(await verifier.judge((challenge) => agent.prove(challenge))).to.include({ accepted: true });
    await agent.close();
  });
});
