/** User operations of ERC-4337: their hashes, their validation, and what ERC-7562 permits an account to do in it. */
import { expect } from "chai";

import {
  type AccountOwner,
  CustodyAccountSigner,
  deployCustodyAccount,
} from "../../src/custody/ethereum/account-signer.js";
import { type UserOperation, packUserOperation, userOperationHash } from "../../src/custody/ethereum/user-operation.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { CustodyAccount__factory, type EntryPointStandIn } from "../../typechain-types/index.js";
import { codeOf } from "../custody/client/custodian-servers.js";
import { type Signer, blsPublicKey, connection, secretOf } from "./mesh.js";
import { release2 } from "./releases.js";

const { ethers, networkHelpers } = connection;
const ONE = 10n ** 18n;

function ownerOf(secret: Uint8Array): AccountOwner {
  return { publicKey: blstBls.publicKey(secret), sign: async (message) => blstBls.sign(secret, message) };
}
const owner = ownerOf(secretOf(5n));

async function fixture() {
  const [payer, stranger] = (await ethers.getSigners()) as [Signer, Signer];
  const entryPoint = (await ethers.deployContract("EntryPointStandIn")) as unknown as EntryPointStandIn;
  const address = await deployCustodyAccount(owner, payer, await entryPoint.getAddress());
  await payer.sendTransaction({ to: address, value: 10n * ONE });
  const account = CustodyAccount__factory.connect(address, payer);
  const signer = new CustodyAccountSigner({ account: address, owner, payer, entryPointVersion: "0.8" });
  return { payer, stranger, entryPoint, address, account, signer };
}

/** Opcodes that [OP-011] and [OP-080] forbid during validation. */
const FORBIDDEN = new Set(
  "ORIGIN GASPRICE BLOCKHASH COINBASE TIMESTAMP NUMBER PREVRANDAO DIFFICULTY GASLIMIT BASEFEE BLOBHASH BLOBBASEFEE CREATE CREATE2 INVALID SELFDESTRUCT BALANCE SELFBALANCE".split(
    " ",
  ),
);

interface Step {
  readonly op: string;
}

/** Returns the opcodes of a call that are forbidden; GAS is permitted directly before a call [OP-012]. */
async function violations(call: { from: string; to: string; data: string }): Promise<string[]> {
  const trace = (await ethers.provider.send("debug_traceCall", [call, "latest"])) as { structLogs: Step[] };
  const steps = trace.structLogs.map(({ op }) => op);
  expect(steps).to.include("STATICCALL");
  const wrong = steps.filter((op, i) => FORBIDDEN.has(op) || (op === "GAS" && !steps[i + 1]?.endsWith("CALL")));
  return [...new Set(wrong)];
}

describe("CustodyAccount: user operations", () => {
  it("hashes a user operation like EntryPoint 0.7 and 0.8", () => {
    const operation: UserOperation = {
      sender: `0x${"11".repeat(20)}`,
      nonce: "0x1",
      callData: "0x0203",
      callGasLimit: "0x4",
      verificationGasLimit: "0x5",
      preVerificationGas: "0x6",
      maxFeePerGas: "0x7",
      maxPriorityFeePerGas: "0x8",
      paymaster: `0x${"22".repeat(20)}`,
      paymasterVerificationGasLimit: "0x9",
      paymasterPostOpGasLimit: "0xa",
      paymasterData: "0x0b",
      signature: "0x",
    };
    // Returned by `getUserOpHash` of EntryPoint 0.7.0 and 0.8.0 (eth-infinitism/account-abstraction) at these addresses.
    for (const [version, address, hash] of [
      [
        "0.7",
        "0x5FbDB2315678afecb367f032d93F642f64180aa3",
        "0x3a45c471513b90c2d98d708edc8db22b78274faf82e57ca339f11ae1d4a81161",
      ],
      [
        "0.8",
        "0xDc64a140Aa3E981100a9becA4E685f962f0cF6C9",
        "0xd838e9d13dc7f6b995cd1042288edcfdee794985b643031875554fbc74185872",
      ],
    ] as const) {
      expect(userOperationHash(operation, { version, address, chainId: 31337n }), version).to.equal(hash);
    }
  });

  it("executes a user operation only if it is signed and comes from the entry point", async () => {
    const { signer, entryPoint, stranger, address, account, payer } = await networkHelpers.loadFixture(fixture);
    const to = await stranger.getAddress();
    for (const nonce of ["0x0", "0x1"]) {
      const built = await signer.buildUserOperation([
        { to, value: ONE },
        { to, value: 2n },
      ]);
      expect(built.nonce).to.equal(nonce);
      const hash = await signer.userOperationHash(built);
      const handle = (operation: UserOperation) => entryPoint.handle(packUserOperation(operation), hash, 5n);
      await expect(handle(built), "only for estimates")
        .to.be.revertedWithCustomError(entryPoint, "ValidationFailed")
        .withArgs(1n);
      const signed = await signer.signUserOperation(built);
      await expect(handle(signed)).to.changeEtherBalances(ethers, [address, entryPoint, to], [-ONE - 7n, 5n, ONE + 2n]);
      await expect(
        account.connect(payer).validateUserOp(packUserOperation(signed), hash, 0),
      ).to.be.revertedWithCustomError(account, "AccountUnauthorized");
    }
  });

  it("rejects a malformed stub signature without reverting, for the gas of a real one", async () => {
    const { signer, account, entryPoint, stranger, address } = await networkHelpers.loadFixture(fixture);
    const built = await signer.buildUserOperation({ to: await stranger.getAddress(), value: 1n });
    const hash = await signer.userOperationHash(built);
    const from = await entryPoint.getAddress();
    const validate = async (signature: string): Promise<{ result: bigint; gas: number }> => {
      const operation = packUserOperation({ ...built, signature });
      const data = account.interface.encodeFunctionData("validateUserOp", [operation, hash, 0]);
      const call = { from, to: address, data, gasLimit: built.verificationGasLimit };
      const result = BigInt(await ethers.provider.call(call));
      return { result, gas: Number(await ethers.provider.estimateGas(call)) };
    };
    const real = await validate((await signer.signUserOperation(built)).signature);
    expect(real.result).to.equal(0n);
    const offCurve = `${built.signature.slice(0, -2)}02`;
    for (const stub of [`0x${"ff".repeat(256)}`, `0x${"00".repeat(256)}`, offCurve]) {
      const { result, gas } = await validate(stub);
      expect(result, stub).to.equal(1n);
      expect(gas, stub).to.be.closeTo(real.gas, Math.round(real.gas / 20));
    }
  });

  it("supplies a stub signature that does not make an account of release 2 revert", async () => {
    const { entryPoint, payer, stranger } = await networkHelpers.loadFixture(fixture);
    const account = await release2(connection)("CustodyAccount", [blsPublicKey(secretOf(5n)), entryPoint]);
    const [from, to] = await Promise.all([entryPoint.getAddress(), account.getAddress()]);
    const signer = new CustodyAccountSigner({ account: to, owner, payer, entryPointVersion: "0.8" });
    const built = await signer.buildUserOperation({ to: await stranger.getAddress() });
    const hash = await signer.userOperationHash(built);
    const validate = async (operation: UserOperation): Promise<bigint> => {
      const data = account.interface.encodeFunctionData("validateUserOp", [packUserOperation(operation), hash, 0]);
      return BigInt(await ethers.provider.call({ from, to, data, gasLimit: built.verificationGasLimit }));
    };
    expect([await validate(built), await validate(await signer.signUserOperation(built))]).to.deep.equal([1n, 0n]);
    await expect(validate({ ...built, signature: `0x${"ff".repeat(256)}` })).to.be.revertedWithCustomError(
      account,
      "InsufficientGas",
    );
  });

  it("validates a user operation with only the opcodes that ERC-7562 permits", async () => {
    const { signer, account, entryPoint, stranger, address, payer } = await networkHelpers.loadFixture(fixture);
    const from = await entryPoint.getAddress();
    const to = await stranger.getAddress();
    const built = await signer.buildUserOperation({ to, value: 1n });
    // Also with a signature that is valid but of another message.
    for (const operation of [await signer.signUserOperation(built), built]) {
      const words = [packUserOperation(operation), await signer.userOperationHash(operation), 5] as const;
      const data = account.interface.encodeFunctionData("validateUserOp", [...words]);
      expect(await violations({ from, to: address, data })).to.deep.equal([]);
    }
    // Signed calls have a deadline, so that the same check finds an opcode there.
    const { data } = await signer.sendTransaction({ to, value: 1n });
    expect(await violations({ from: await payer.getAddress(), to: address, data })).to.include("TIMESTAMP");
  });

  it("refuses a user operation without a recipient or an entry point of a known version", async () => {
    const { payer, address, signer, stranger } = await networkHelpers.loadFixture(fixture);
    const call = { to: await stranger.getAddress() };
    const unknown = new CustodyAccountSigner({ account: address, owner, payer });
    const built = await signer.buildUserOperation(call);
    expect(await codeOf(unknown.signUserOperation(built))).to.equal("entry-point-version");
    const without = new CustodyAccountSigner({ account: await deployCustodyAccount(owner, payer), owner, payer });
    expect(await codeOf(without.buildUserOperation(call))).to.equal("account-entry-point");
    expect(await codeOf(signer.buildUserOperation({ data: "0x00" }))).to.equal("account-call");
  });
});
