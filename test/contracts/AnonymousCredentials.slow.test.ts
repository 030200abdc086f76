import { expect } from "chai";
import { AbiCoder, ZeroHash, getBytes, hexlify, keccak256 } from "ethers";

import type { HeldCredential } from "../../src/attestation/core/anonymous/anonymous-presentation.js";
import { concatBytes, toBytes } from "../../src/base/crypto/bytes.js";
import {
  claimOf,
  decodeCredential,
  proofForLedger,
  proveCredential,
} from "../../src/attestation/core/anonymous/credential.js";
import { seed } from "../ca/core/fixtures.js";
import { Dealer, PERIOD_SECONDS, POLICY, random } from "../attestation/anonymous/dealer.js";
import { forgeries } from "../attestation/anonymous/forgeries.js";
import { DEALINGS_HASH, withCredentials } from "./credentials-fixture.js";
import {
  GROUP_SECRET,
  NO_SIGNATURE,
  connection,
  g1OutsideSubgroup,
  gasOf,
  officeOf,
  passProbation,
  secretOf,
} from "./mesh.js";
import { move, use } from "./move-fixture.js";

const { ethers, networkHelpers } = connection;
const [dealer, successor] = [new Dealer(), new Dealer()];

async function keyed() {
  const world = await withCredentials(connection);
  await world.setKey(dealer);
  const account = world.mesh.registrar;
  return { ...world, account, held: dealer.held({ period: world.period }) };
}

describe("AnonymousCredentials", () => {
  it("has a period of a minute to a day", async () => {
    const { mesh, credentials } = await networkHelpers.loadFixture(keyed);
    for (const seconds of [59, 86_401]) {
      await expect(ethers.deployContract("AnonymousCredentials", [mesh.anchor, seconds]))
        .to.be.revertedWithCustomError(credentials, "InvalidPeriod")
        .withArgs(seconds);
    }
  });

  describe("a key", () => {
    it("is the first one with its number that the swarm has signed", async () => {
      const { credentials, setKey } = await networkHelpers.loadFixture(keyed);
      expect([...(await credentials.newest())]).to.deep.equal([1n, 1n, BigInt(PERIOD_SECONDS), hexlify(DEALINGS_HASH)]);
      for (const number of [1, 3]) {
        await expect(setKey(successor, { number }))
          .to.be.revertedWithCustomError(credentials, "WrongCredentialKey")
          .withArgs(number, 2);
      }
      await expect(setKey(successor, { number: 2 })).to.emit(credentials, "CredentialKeySet");
    });

    it("is refused with a signature of another key, for another epoch, or over other points", async () => {
      const { credentials, setKey } = await networkHelpers.loadFixture(keyed);
      for (const send of [
        () => setKey(successor, { number: 2, secret: secretOf(8n) }),
        () => setKey(successor, { number: 2, epoch: 2n }),
        () => setKey(successor, { number: 2 }, dealer.encodedKey),
      ]) {
        await expect(send()).to.be.revertedWithCustomError(credentials, "InvalidSwarmSignature");
      }
    });

    it("is refused with a point at infinity or outside the subgroup", async () => {
      const { credentials } = await networkHelpers.loadFixture(keyed);
      const { xHi, xLo, yHi, yLo } = (await credentials.keyOf(1)).x;
      const good = { xHi, xLo, yHi, yLo };
      for (const changes of [{ y: { xHi: 0, xLo: 0, yHi: 0, yLo: 0 } }, { z: g1OutsideSubgroup() }]) {
        await expect(
          credentials.setKey(2, { x: good, y: good, z: good, ...changes }, ZeroHash, NO_SIGNATURE),
        ).to.be.revertedWithCustomError(credentials, "InvalidCredentialKey");
      }
    });
  });

  describe("a presentation", () => {
    it("admits its session key until the period ends, for at most 350,000 gas", async () => {
      const { counter, present, held, account, period, mesh } = await networkHelpers.loadFixture(keyed);
      const increment = () => counter.connect(account).increment();
      await expect(increment()).to.be.revertedWithCustomError(counter, "SessionNotAdmitted");
      const presentation = present(held, account.address);
      expect(await gasOf(counter.connect(mesh.stranger).admit(account, presentation))).to.be.at.most(350_000n);
      await increment();
      expect(await counter.count()).to.equal(1n);
      await networkHelpers.time.setNextBlockTimestamp((period + 1) * PERIOD_SECONDS);
      await expect(increment()).to.be.revertedWithCustomError(counter, "SessionNotAdmitted");
    });

    it("is valid for its account, contract, chain, challenge, policy and period only", async () => {
      const { credentials, counter, present, held, account, period, mesh } = await networkHelpers.loadFixture(keyed);
      const policy = seed("other policy");
      for (const presentation of [
        present(held, mesh.stranger.address),
        present(held, account.address, { contract: getBytes(mesh.stranger.address) }),
        present(held, account.address, { chainId: 1n }),
        present(held, account.address, { challenge: seed("challenge") }),
        present(dealer.held({ period }, policy), account.address),
        present(dealer.held({ period: period - 1 }), account.address),
        present(dealer.held({ period: period + 1 }), account.address),
      ]) {
        await expect(counter.admit(account, presentation)).to.be.revertedWithCustomError(
          credentials,
          "InvalidPresentation",
        );
      }
      const direct = { contract: getBytes(mesh.stranger.address), challenge: seed("challenge") };
      const verify = credentials.connect(mesh.stranger).verify;
      const until = await verify(POLICY, account, direct.challenge, present(held, account.address, direct));
      expect(until).to.equal((period + 1) * PERIOD_SECONDS);
    });

    it("is refused if it is forged, damaged, too short or too long", async () => {
      const { credentials, counter, held, account, period, mesh } = await networkHelpers.loadFixture(keyed);
      const session = [mesh.chainId, counter.target, account.address, ZeroHash];
      const context = keccak256(
        AbiCoder.defaultAbiCoder().encode(["uint256", "address", "address", "bytes32"], session),
      );
      const subject = { key: dealer.key, claim: claimOf(POLICY, period), context: getBytes(context) };
      const credential = decodeCredential(held.credential);
      const encode = (proof: Uint8Array): Uint8Array => concatBytes(toBytes(1, 8), proofForLedger(proof));
      const good = encode(proveCredential(credential, subject, random));
      const forged = Object.values(forgeries(dealer, credential, subject)).map(encode);
      const offCurve = [0, 1, 2].map((point) => good.with(8 + 256 * point + 63, (good[8 + 256 * point + 63] ?? 0) ^ 1));
      const lengths = [good.subarray(0, 7), good.subarray(0, -1), concatBytes(good, Uint8Array.of(0))];
      for (const presentation of [...forged, ...offCurve, ...lengths]) {
        await expect(counter.admit(account, presentation)).to.be.revertedWithCustomError(
          credentials,
          "InvalidPresentation",
        );
      }
      await expect(counter.admit(account, good)).to.emit(counter, "SessionAdmitted");
    });

    it("does not look invalid with too little gas", async () => {
      const { credentials, counter, present, held, account } = await networkHelpers.loadFixture(keyed);
      await expect(
        counter.admit(account, present(held, account.address), { gasLimit: 250_000 }),
      ).to.be.revertedWithCustomError(credentials, "InsufficientGas");
    });

    it("is refused under a key that the ledger does not have", async () => {
      const { credentials, counter, present, account, period } = await networkHelpers.loadFixture(keyed);
      for (const keyNumber of [0, 2]) {
        await expect(counter.admit(account, present(successor.held({ period, keyNumber }), account.address)))
          .to.be.revertedWithCustomError(credentials, "CredentialKeyNotInForce")
          .withArgs(keyNumber, period);
      }
    });
  });

  for (const change of ["re-key", "move"] as const) {
    it(`takes the next key after a ${change}, and the previous one until its period ends`, async () => {
      const { mesh, credentials, counter, setKey, present, account } = await networkHelpers.loadFixture(keyed);
      await use(mesh);
      const period = Math.floor((await networkHelpers.time.latest()) / PERIOD_SECONDS) + 1;
      await networkHelpers.time.increaseTo(period * PERIOD_SECONDS);
      const secret = change === "move" ? GROUP_SECRET : secretOf(8n);
      if (change === "move") await move(mesh);
      else await mesh.ceremony.install(officeOf(mesh, 2n, 2n, secret));
      const admit = (held: HeldCredential) => counter.admit(account, present(held, account.address));
      await admit(dealer.held({ period }));
      const outdated = setKey(successor, { number: 2, epoch: change === "move" ? 1n : 2n });
      await expect(outdated).to.be.revertedWithCustomError(credentials, "InvalidSwarmSignature");
      await setKey(successor, { number: 2, epoch: 2n, secret });
      await admit(dealer.held({ period }));
      await networkHelpers.time.increaseTo((period + 1) * PERIOD_SECONDS);
      await admit(successor.held({ period: period + 1, keyNumber: 2 }));
      await expect(admit(dealer.held({ period: period + 1 }))).to.be.revertedWithCustomError(
        credentials,
        "CredentialKeyNotInForce",
      );
    });
  }

  describe("after a change of the committee", () => {
    /** @param share of the period that has passed when the next committee takes office */
    async function handedOver(share: number) {
      const world = await networkHelpers.loadFixture(keyed);
      const at = (periods: number) => networkHelpers.time.increaseTo((world.period + periods) * PERIOD_SECONDS);
      await at(share);
      await world.mesh.ceremony.install(officeOf(world.mesh, 2n));
      return { ...world, at };
    }

    it("both keys are valid until the period ends, and then the new one", async () => {
      const { credentials, counter, setKey, present, held, account, period, at } = await handedOver(0.5);
      await counter.admit(account, present(held, account.address));
      await setKey(successor, { number: 2 });
      await counter.admit(account, present(held, account.address));
      await counter.admit(account, present(successor.held({ period, keyNumber: 2 }), account.address));
      await at(1);
      await counter.admit(account, present(successor.held({ period: period + 1, keyNumber: 2 }), account.address));
      // The former members still have their shares.
      await expect(
        counter.admit(account, present(dealer.held({ period: period + 1 }), account.address)),
      ).to.be.revertedWithCustomError(credentials, "CredentialKeyNotInForce");
    });

    it("credentials that were issued in advance remain valid", async () => {
      const { credentials, setKey, at } = await handedOver(0.8);
      await setKey(successor, { number: 2 });
      await at(1.9);
      expect(await credentials.isInForce(1)).to.equal(true);
      await at(2);
      expect(await credentials.isInForce(1)).to.equal(false);
    });

    it("the old key ends without a new one, and neither a later committee nor a later key revives it", async () => {
      const { credentials, setKey, at, mesh } = await handedOver(0.5);
      await at(1);
      expect(await credentials.isInForce(1)).to.equal(false);
      await passProbation(mesh);
      await mesh.ceremony.install(officeOf(mesh, 3n));
      expect(await credentials.isInForce(1)).to.equal(false);
      await setKey(successor, { number: 2 });
      expect([await credentials.isInForce(1), await credentials.isInForce(2)]).to.deep.equal([false, true]);
    });
  });
});
