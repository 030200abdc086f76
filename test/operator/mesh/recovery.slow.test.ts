/** `mesh recover` and `validator declare-compromise` on the real contracts. */
import { expect } from "chai";
import { Wallet, getBytes, id } from "ethers";

import { keyStanding } from "../../../src/committee/client/key-standing.js";
import { VALIDATOR_STATES } from "../../../src/committee/client/ledger.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { holdDevices, revokeDevices } from "../../../src/fleet/revocation.js";
import { REQUEST_LIFETIME } from "../../../src/ledger/release.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import { areKeysStolen } from "../../../src/ledger/state-check.js";
import type { GenesisMember } from "../../../src/operator/mesh/genesis.js";
import { continueRecovery, declareCompromise, requestRecovery } from "../../../src/operator/mesh/recovery.js";
import { CANCELLATION } from "../../../src/operator/proposals/kinds/cancellation.js";
import { REKEY } from "../../../src/operator/proposals/kinds/rekey.js";
import { REGISTRAR, walletOf } from "../../committee/client/mesh-ledger.js";
import { FAR, PARAMETERS, officeOf, secretOf, word } from "../../contracts/mesh.js";
import { giveGrant, install, removeValidator } from "../../contracts/move-fixture.js";
import { newest, release4 } from "../../contracts/releases.js";
import { eventually } from "../../e2e/waiting.js";
import { codeOf } from "../../errors.js";
import { RootedWorld } from "../proposals/rooted-world.js";

describe("a recovery by the founder's commands", () => {
  const world = new RootedWorld();
  before(() => world.found());
  beforeEach(() => world.reset());
  after(() => world.close());

  const pass = (seconds: number) => world.mesh.on.networkHelpers.time.increase(seconds);
  const proceed = () => world.as(10, (sender) => continueRecovery(world.ledger, sender));
  const declare = (i: number) => world.as(i, (sender) => declareCompromise(world.ledger, sender));

  function request(isCompromised: boolean, named = [0, 1, 2, 3]): Promise<unknown> {
    const members = named.map((i) => ({ account: walletOf(i).address, operator: id(`named ${i}`) }) as GenesisMember);
    return world.as(10, (sender) => requestRecovery(world.ledger, world.root, sender, { members, isCompromised }));
  }

  /** Admits an account with the group keys. */
  async function admit(account: string): Promise<void> {
    const { registry, swarmSign } = world.current;
    const values = { account: getBytes(account), operator: getBytes(id(account)), expiry: FAR };
    await registry.admit(account, id(account), FAR, await swarmSign(registry, "Admission", values));
  }

  it("removes all of a thief's candidates in one command, restores the named members, and lists recent grants", async () => {
    const { current, ledger } = world;
    await pass(3 * PARAMETERS.recoverySeconds);
    const planted = Array.from({ length: 130 }, (_, i) => new Wallet(word(1_000 + i)).address);
    for (const account of planted) await admit(account);
    for (const i of [0, 6]) await removeValidator(current, walletOf(i).address);
    await giveGrant(current, planted[0] as string);
    await request(true, [0, 1, 2, 6]);
    for (const i of [0, 1]) await declare(i);

    const { step, removed, recent } = await proceed();
    expect([step, removed]).to.deep.equal(["begun", planted]);
    expect(recent?.grants).to.deep.equal([{ grantId: 2n, registrar: planted[0] }]);
    const projection = await world.projection();
    expect([0, 6].map((i) => projection.member(walletOf(i).address)?.state)).to.deep.equal(["active", "admitted"]);
    for (const i of [0, 6]) {
      const { state, operator, withdrawable } = await current.registry.validator(walletOf(i));
      const stored = { state: VALIDATOR_STATES[Number(state)], operator, withdrawable };
      expect(projection.member(walletOf(i).address)).to.include(stored);
    }
    expect((await proceed()).step).to.equal("started");
    expect((await keyStanding(ledger)).areStolen).to.equal(true);
  });

  it("counts two declarations that are sent at the same time, although the second one costs more than was estimated", async () => {
    const rpc = (method: string, ...params: unknown[]) => world.ledger.endpoint.send(method, params);
    await request(true);
    await rpc("evm_setAutomine", false);
    const declarations = Promise.all([0, 1].map(declare));
    try {
      await eventually("both declarations are pending", async () =>
        Number(await rpc("eth_getBlockTransactionCountByNumber", "pending")) === 2 ? true : undefined,
      );
    } finally {
      await rpc("evm_setAutomine", true);
      await rpc("evm_mine");
    }
    await declarations;
    expect((await keyStanding(world.ledger)).areStolen).to.equal(true);
  });

  for (const [log, deployer, expected] of [
    ["restores the fleet of attested validators", newest, { fleetId: 0n, isRestored: true }],
    ["names the thief's fleet of attested validators if the log is old", release4, { fleetId: 1n, isRestored: false }],
  ] as const) {
    it(log, async () => {
      const { mesh, current } = world;
      const attestations = await deployer(mesh.on)("AttestationLog", [mesh.anchor]);
      await attestations.connect(mesh.registrar).changePolicy(1, "0x01");
      const values = { fleetId: 1, decision: 1, expiry: FAR };
      await attestations.requireAttestedValidators(
        1,
        FAR,
        await current.swarmSign(attestations, "AttestedValidators", values),
      );
      await request(true);
      for (const i of [0, 1]) await declare(i);
      const ledger = {
        ...world.ledger,
        mesh: { ...world.ledger.mesh, attestationLog: await attestations.getAddress() },
      };
      const step = await world.as(10, (sender) => continueRecovery(ledger, sender));
      expect(step).to.deep.include({ step: "begun", attestedFleet: expected });
    });
  }

  it("refuses decisions as `keys-disabled` from the last declaration until the next keys, but not holds", async () => {
    const { current, ledger } = world;
    const source = new LedgerSource({ endpoints: [ledger.endpoint], ownNode: true, finalityBlocks: 0 });
    const standing = async () => {
      const inOffice = { silence: undefined, finalised: {}, committee: {}, signer: {}, doubts: () => undefined };
      const status = Object.assign(new SigningStatus(await world.projection()), inOffice);
      status.inOffice();
      const member = await (async () => status.governing())().then(
        () => "signs",
        (error: { code: string }) => error.code,
      );
      return [(await keyStanding(ledger)).areStolen, await areKeysStolen({ source, places: ledger.places }), member];
    };
    await request(true);
    await declare(0);
    expect(await standing()).to.deep.equal([false, false, "signs"]);
    await declare(1);
    expect(await standing()).to.deep.equal([true, true, "keys-disabled"]);

    expect(await codeOf(world.propose(REKEY, {}))).to.equal("keys-disabled");
    const revocation = { indexes: [5], reason: 1 };
    const revoking = world.as(8, (sender) => revokeDevices(ledger, world.validators(), sender, REGISTRAR, revocation));
    expect(await codeOf(revoking)).to.equal("keys-disabled");
    await world.as(8, (sender) => holdDevices(ledger, sender, "hold", [5]));
    expect(await current.revocations.isRevoked(5)).to.equal(true);

    await install(current, officeOf(current, 3n, 2n, secretOf(8n)));
    expect(await standing()).to.deep.equal([false, false, "signs"]);
  });

  it("lets the committee cancel a request about lost keys after it has begun", async () => {
    await request(false);
    await pass(PARAMETERS.recoverySeconds + 1);
    expect(await proceed()).to.have.all.keys("number", "step", "transaction");
    await world.decide(CANCELLATION, {});
    expect(String(await proceed().catch((error: unknown) => error))).to.contain("cancelled request 1");
  });

  it("refuses the cancellation of a request that the root CA has not made yet", async () => {
    await request(false);
    const proposal = await CANCELLATION.propose(world.ledger, {}, async () => "");
    expect(await codeOf(CANCELLATION.expectPossible(world.ledger, { ...proposal, number: 2n }))).to.equal(
      "proposal-outdated",
    );
  });

  it("reports a request that has expired", async () => {
    await request(false);
    await pass(PARAMETERS.recoverySeconds + REQUEST_LIFETIME - 60);
    await world.propose(CANCELLATION, {});
    await pass(61);
    for (const attempt of [proceed, () => world.propose(CANCELLATION, {})]) {
      expect(String(await attempt().catch((error: unknown) => error))).to.match(/request 1 (has )?expired/);
    }
  });
});
