/** Validators recover the group keys, whatever a thief of t shares has put into office. */
import { readdir } from "node:fs/promises";

import { expect } from "chai";
import { Wallet, getBytes, hexlify, id } from "ethers";

import { blstBls } from "../../../../src/base/runtime/blst.js";
import { type MeshLedger, withSender } from "../../../../src/committee/client/ledger.js";
import { VOTE_KIND } from "../../../../src/committee/core/member-messages.js";
import { blsPublicKey } from "../../../../src/ledger/points.js";
import type { GenesisMember } from "../../../../src/operator/mesh/genesis.js";
import { continueRecovery, declareCompromise, requestRecovery } from "../../../../src/operator/mesh/recovery.js";
import type { RootAuthority } from "../../../../src/operator/mesh/root-ca.js";
import { closeAll, onClose } from "../../../base/net/server-fixture.js";
import { type CeremonyMesh, STAKE, present } from "../../../contracts/ceremony-fixture.js";
import { deployInOffice, passEpoch, passProbation } from "../../../contracts/rotation-fixture.js";
import { saveCodingTime, saveTransactionTime } from "../../../contracts/savings.js";
import { eventually } from "../../../e2e/waiting.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { withInlineFiles } from "../../../inline-files.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { walletOf } from "../../client/mesh-ledger.js";
import { Thief } from "./thief-fixture.js";
import { TestValidator, startCommittee } from "./validator-fixture.js";

describe("validators after a thief of the group keys has taken every seat", function () {
  this.timeout(600_000);
  saveTransactionTime();
  saveCodingTime();
  withInlineFiles();

  let mesh: CeremonyMesh;
  let ledger: MeshLedger;
  let thief: Thief;
  let validators: TestValidator[];

  beforeEach(async () => {
    mesh = await deployInOffice(4);
    ({ ledger, validators } = await startCommittee(mesh));
    await stepAll();
    expect(seated()).to.have.length(4);
    thief = new Thief(mesh);
    await thief.plantCandidates();
  });
  afterEach(closeAll);
  after(removeScratchFolders);

  async function addValidator({ privateKey }: Wallet): Promise<TestValidator> {
    const validator = await TestValidator.create(ledger, new Wallet(privateKey));
    onClose(() => validator.stop());
    validators.push(validator);
    return validator;
  }

  async function stepAll(): Promise<void> {
    for (const validator of validators) await validator.step();
  }

  const seated = (): TestValidator[] => validators.filter(({ status }) => status.signer !== undefined);

  /** Steps the validators until four of them sign in the epoch after the current one. */
  async function untilNextCommittee(): Promise<void> {
    const epoch = Number(await mesh.groupKeys.epoch()) + 1;
    let rounds = 0;
    const look = async (): Promise<true> => {
      // Members repeat a refused transaction only after further blocks.
      if (++rounds % 10 === 0) await mesh.chain.networkHelpers.mine(1);
      await stepAll();
      const signing = seated().filter(({ status, term }) => status.committee?.epoch === epoch && term.speaking);
      if (signing.length === 4) return true;
      throw new Error(`their steps fail with: ${validators.map(({ failure }) => String(failure)).join("; ")}`);
    };
    await eventually("the next committee signs", look, 240);
  }

  async function expectSignature(number: number): Promise<void> {
    const digest = getBytes(id(`statement ${number}`));
    const { signal } = new AbortController();
    const votes = seated().map(({ term }) => term.expectOffice().voting.decide(VOTE_KIND.head, number, digest, signal));
    const key = blsPublicKey(await mesh.groupKeys.blsKey());
    for (const signature of await Promise.all(votes)) expect(blstBls.verify(key, digest, signature)).to.equal(true);
  }

  /** Starts a recovery by the commands' functions, with two running members, a restarted one and a new one. */
  async function startRecovery(): Promise<void> {
    const [first, second, restarted] = validators as [TestValidator, TestValidator, TestValidator];
    await restarted.stop();
    await restarted.start();
    const newcomer = await addValidator(new Wallet(id("newcomer")));
    await mesh.chain.networkHelpers.setBalance(newcomer.keys.wallet.address, 10n * STAKE);
    const members = [first, second, restarted, newcomer].map(
      ({ keys: { wallet } }) => ({ account: wallet.address, operator: id(wallet.address) }) as GenesisMember,
    );
    const root = { sign: async (_: string, digest: Uint8Array) => mesh.rootSign(digest) } as RootAuthority;
    await withSender(ledger.endpoint, walletOf(10), async (founder) => {
      await requestRecovery(ledger, root, founder, { members, isCompromised: true });
      for (const { keys } of [first, second])
        await withSender(ledger.endpoint, keys.wallet, (sender) => declareCompromise(ledger, sender));
      expect((await continueRecovery(ledger, founder)).removed).to.have.length(4);
      await newcomer.start(first);
      expect((await continueRecovery(ledger, founder)).step).to.equal("started");
    });
  }

  async function expectRecovered(): Promise<void> {
    const generation = await mesh.groupKeys.generation();
    await untilNextCommittee();
    expect(await mesh.groupKeys.generation()).to.equal(generation + 1n);
    await expectSignature(1);
  }

  /** Takes office with the verification keys of the polynomial `constant` + x, and passes the probation. */
  async function seize(constant: bigint, isMalformed = false): Promise<void> {
    await thief.handOver(constant, isMalformed);
    await passProbation(mesh);
  }

  const thefts: Readonly<Record<string, () => Promise<void>>> = {
    "a false verification root": () => seize(5n),
    "a malformed dealing, and starts another handover": async () => {
      await seize(5n, true);
      await thief.dealHandover();
    },
    "a second handover whose dealings give other group keys": () => seize(5n).then(() => seize(6n)),
    "a re-key to keys that were not dealt": () => seize(5n).then(() => thief.rekey()),
    ...(IS_LONG_RUN && {
      "a second handover whose dealings give the point at infinity": () => seize(0n).then(() => seize(6n)),
    }),
  };
  for (const [posted, steal] of Object.entries(thefts))
    it(`recover and sign after it posts ${posted}`, async () => {
      await steal();
      await stepAll();
      await startRecovery();
      await stepAll();
      // They verify each other's certificates with the ledger's keys, and no longer sign for the first committee.
      const { generation, epoch, edKey } = await mesh.groupKeys.office();
      const known = validators.map(
        ({ status: { committee: c } }) => c && [c.generation, c.epoch, hexlify(c.keys.ed25519)],
      );
      expect(known).to.deep.equal(validators.map(() => [Number(generation), Number(epoch), edKey]));
      expect(seated()).to.have.length(0);
      const { ceremonies } = present(validators[0], "validator");
      expect(await readdir(ceremonies)).to.include("1.sealed");
      await expectRecovered();
      expect(await readdir(ceremonies)).to.deep.equal([`${await mesh.ceremony.current()}.sealed`]);
    });

  it("recover although a module fails to prepare for its committee, and hand the new keys over", async () => {
    await seize(5n);
    const failure = new Error("the module cannot read this committee");
    for (const validator of validators)
      validator.hooks = [
        { prepare: ({ office }) => (office.epoch === 2n ? Promise.reject(failure) : Promise.resolve()) },
      ];
    await startRecovery();
    await expectRecovered();
    await passEpoch(mesh);
    await untilNextCommittee();
    await expectSignature(2);
  });

  it("recover although it ends its own probation as failed after the recovery has started", async () => {
    await thief.handOver(5n);
    await mesh.chain.networkHelpers.time.increaseTo((await mesh.groupKeys.probation()).until + 1n);
    await startRecovery();
    await mesh.groupKeys.revertOffice();
    await expectRecovered();
  });
});
