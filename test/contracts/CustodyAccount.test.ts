import { expect } from "chai";
import { TypedDataEncoder, ZeroAddress, getBytes, hashMessage, hexlify } from "ethers";

import { g2ForLedger } from "../../src/base/crypto/points.js";
import { publicKeyStruct } from "../../src/ledger/points.js";
import {
  type AccountOwner,
  CustodyAccountSigner,
  deployCustodyAccount,
} from "../../src/custody/ethereum/account-signer.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { CustodyAccount__factory, type EntryPointStandIn } from "../../typechain-types/index.js";
import { type Signer, connection, secretOf } from "./mesh.js";

const { ethers, networkHelpers } = connection;

/** A complete transaction that sends ether, after the first one, which pays for storage. */
const CALL_CEILING = 205_000n;
const VALID = "0x1626ba7e";
const INVALID = "0xffffffff";
const ONE = 10n ** 18n;

/** The key of one secret: a key in shares makes the same signatures. */
function ownerOf(secret: Uint8Array): AccountOwner {
  return { publicKey: blstBls.publicKey(secret), sign: async (message) => blstBls.sign(secret, message) };
}

const owner = ownerOf(secretOf(5n));
const other = ownerOf(secretOf(6n));
const TYPES = {
  Order: [
    { name: "buyer", type: "Person" },
    { name: "item", type: "Asset" },
    { name: "amount", type: "uint256" },
  ],
  Person: [{ name: "name", type: "string" }],
  Asset: [{ name: "id", type: "uint256" }],
};
const ORDER = { buyer: { name: "Ada" }, item: { id: 7 }, amount: 3 };

async function fixture() {
  const [payer, stranger] = (await ethers.getSigners()) as [Signer, Signer];
  const entryPoint = (await ethers.deployContract("EntryPointStandIn")) as unknown as EntryPointStandIn;
  const address = await deployCustodyAccount(owner, payer, await entryPoint.getAddress());
  await payer.sendTransaction({ to: address, value: 10n * ONE });
  const account = CustodyAccount__factory.connect(address, payer);
  const signer = new CustodyAccountSigner({ account: address, owner, payer });
  return { payer, stranger, entryPoint, address, account, signer };
}

describe("CustodyAccount", () => {
  it("accepts only messages and typed data that its owner signed for this account", async () => {
    const { signer, account, payer } = await networkHelpers.loadFixture(fixture);
    const twin = CustodyAccount__factory.connect(await deployCustodyAccount(owner, payer), payer);
    const domain = { name: "Shop", chainId: 31337, verifyingContract: await payer.getAddress() };
    for (const [hash, signature] of [
      [hashMessage("hello"), await signer.signMessage("hello")],
      [TypedDataEncoder.hash(domain, TYPES, ORDER), await signer.signTypedData(domain, TYPES, ORDER)],
    ] as const) {
      expect(await account.isValidSignature(hash, signature)).to.equal(VALID);
      expect(await account.isValidSignature(hashMessage("other"), signature)).to.equal(INVALID);
      expect(await twin.isValidSignature(hash, signature), "another account of the owner").to.equal(INVALID);
      const forged = new CustodyAccountSigner({ account: await signer.getAddress(), owner: other, payer });
      expect(await account.isValidSignature(hash, await forged.signMessage("hello"))).to.equal(INVALID);
    }
    // A signature over the hash itself could come from any other use of the key.
    const bare = hexlify(g2ForLedger(await owner.sign(getBytes(hashMessage("hello")))));
    expect(await account.isValidSignature(hashMessage("hello"), bare)).to.equal(INVALID);
    expect(await account.isValidSignature(hashMessage("hello"), "0x")).to.equal(INVALID);
    expect(await account.isValidSignature(hashMessage("hello"), `0x${"00".repeat(256)}`)).to.equal(INVALID);
  });

  it("executes a call that its owner signed once, in order and before its deadline", async () => {
    const { signer, account, stranger, address } = await networkHelpers.loadFixture(fixture);
    const to = await stranger.getAddress();
    const sent = await signer.sendTransaction({ to, value: ONE });
    await expect(sent).to.changeEtherBalances(ethers, [address, to], [-ONE, ONE]);

    const { args } = account.interface.parseTransaction(sent) as unknown as { args: [string, string, bigint, string] };
    const [mode, calls, deadline, signature] = args;
    await expect(account.executeSigned(mode, calls, deadline, signature))
      .to.be.revertedWithCustomError(account, "WrongOwnerSignature")
      .withArgs(1n);
    await expect(account.executeSigned(mode, calls, 1, signature))
      .to.be.revertedWithCustomError(account, "SignedCallsExpired")
      .withArgs(1n);
    const forged = new CustodyAccountSigner({ account: address, owner: other, payer: stranger });
    await expect(forged.sendTransaction({ to, value: ONE })).to.be.revertedWithCustomError(
      account,
      "WrongOwnerSignature",
    );
    await expect(account.connect(stranger).execute(mode, calls)).to.be.revertedWithCustomError(
      account,
      "AccountUnauthorized",
    );
    // A call that fails leaves the number for the next one.
    await expect(signer.sendTransaction({ to, value: 100n * ONE })).to.revert(ethers);
    expect(await account.signedCalls()).to.equal(1n);
    const next = await signer.sendTransaction({ to, value: 1n });
    expect((await next.wait())?.gasUsed).to.be.at.most(CALL_CEILING);
  });

  it("accepts a signed call only from its designated payer", async () => {
    const { signer, account, payer, stranger, address } = await networkHelpers.loadFixture(fixture);
    const before = await networkHelpers.takeSnapshot();
    const to = await stranger.getAddress();
    const { data } = await signer.sendTransaction({ to, value: ONE });
    // As if the stranger had seen the transaction before it was mined, or after it had failed.
    await before.restore();
    await expect(stranger.sendTransaction({ to: address, data }))
      .to.be.revertedWithCustomError(account, "WrongOwnerSignature")
      .withArgs(0n);
    await expect(payer.sendTransaction({ to: address, data })).to.changeEtherBalance(ethers, address, -ONE);
  });

  it("numbers concurrent transactions without gaps, even if one fails", async () => {
    const { signer, account, stranger } = await networkHelpers.loadFixture(fixture);
    const to = await stranger.getAddress();
    const sent = [1n, 100n * ONE, 2n].map((value) => signer.sendTransaction({ to, value }));
    const outcomes = (await Promise.allSettled(sent)).map(({ status }) => status);
    expect(outcomes).to.deep.equal(["fulfilled", "rejected", "fulfilled"]);
    expect(await account.signedCalls()).to.equal(2n);

    await ethers.provider.send("evm_setAutomine", [false]);
    await signer.sendTransaction({ to, value: 1n });
    const last = signer.sendTransaction({ to, value: 1n });
    await ethers.provider.send("evm_setAutomine", [true]);
    await networkHelpers.mine();
    expect((await (await last).wait())?.status).to.equal(1);
  });

  it("deploys an account only with a valid owner key", async () => {
    const { account, payer } = await networkHelpers.loadFixture(fixture);
    const { xHi, xLo, yHi, yLo } = await account.owner();
    expect({ xHi, xLo, yHi, yLo }).to.deep.equal(publicKeyStruct(owner.publicKey));
    const factory = new CustodyAccount__factory(payer);
    for (const key of [
      { xHi: 0, xLo: 0, yHi: 0, yLo: 0 },
      { xHi: 0, xLo: 1, yHi: 0, yLo: 1 },
    ]) {
      await expect(factory.deploy(key, ZeroAddress)).to.be.revertedWithCustomError(account, "InvalidOwner");
    }
  });
});
