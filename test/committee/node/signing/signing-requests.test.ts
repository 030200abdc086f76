/** Permission to request signatures from a validator, and requests that it must refuse, from any client. */
import { readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { Wallet, getBytes, toBeHex } from "ethers";

import { concatBytes, toBytes } from "../../../../src/base/crypto/bytes.js";
import { LedgerError } from "../../../../src/ledger/errors.js";
import { Projection, type Grant } from "../../../../src/ledger/projection.js";
import {
  encodeKeyList,
  encodePreSharedKeys,
  encodeRevokeRequest,
  encodeSignedRevocation,
} from "../../../../src/ca/core/messages.js";
import { type StatementRequest, encodeStatementRequest } from "../../../../src/committee/core/api.js";
import { MAXIMUM_WORDS, revocationEntries, revocationDigest } from "../../../../src/ca/core/revocation.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { LIGHT_KDF, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { ANY_GRANT, approvalName } from "../../../../src/committee/core/open-transfer.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { approve } from "../../../../src/committee/node/signing/approvals.js";
import { coSignStatement, governedDigest } from "../../../../src/committee/node/signing/proposals.js";
import { meshContext } from "../../../../src/committee/node/mesh-context.js";
import { preSharedKeyIdentity } from "../../../../src/ca/core/pre-shared-key.js";
import { PskStore } from "../../../../src/ca/node/issuing/psk-store.js";
import {
  type RevokingOptions,
  coSignRevocation,
  submitRevocation,
} from "../../../../src/ca/node/revocation/revoking.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { address, addresses } from "../addresses.js";
import { codeOf } from "../../../errors.js";
import { ledgerEvent, registerFleet } from "../../../ledger/support/events.js";
import { expectNoSecret } from "../../../secrets.js";

const NOW = 1_900_000_000;
const context = meshContext(new Uint8Array(32).fill(7), 31337n, addresses);
const other = meshContext(new Uint8Array(32).fill(8), 31337n, addresses);
const [registrar, stranger] = [Wallet.createRandom(), Wallet.createRandom()];

/**
 * A validator in office that stores everything it signs. Fleet 1 of `registrar` has devices 0 to 9, and fleet 2 of
 * `stranger` devices 256 to 265.
 */
function world(): { signingStatus: SigningStatus; signed: Uint8Array[] } {
  const projection = new Projection();
  for (const [i, { address: account }] of [registrar, stranger].entries()) {
    registerFleet(projection, { fleetId: i + 1, base: 256 * i, count: 10, registrar: account });
  }
  const signed: Uint8Array[] = [];
  const signingStatus = new SigningStatus(projection);
  const parts = {
    finalised: { number: 1, timestamp: NOW },
    committee: {},
    signer: { partial: (message: Uint8Array) => signed.push(message) },
    silence: undefined,
    doubts: () => undefined,
  };
  Object.assign(signingStatus, parts);
  return { signingStatus, signed };
}

const sign = (by: { signingKey: Wallet["signingKey"] }, digest: Uint8Array): Uint8Array =>
  getBytes(by.signingKey.sign(digest).serialized);

const WEEK = 7 * 86_400;

describe("requests to a validator", () => {
  after(removeScratchFolders);

  const revocation = (by: typeof registrar, indexes: number[], expiry = NOW + 60, mesh = context): Uint8Array => {
    const indexesHash = keccak_256(concatBytes(...indexes.map((index) => toBytes(index, 32))));
    const digest = statementDigest(mesh.separators.revocations, "RevocationRequest", {
      indexesHash,
      reason: 1,
      expiry,
    });
    return encodeRevokeRequest({ by: "registrar", indexes, reason: 1, expiry, signature: sign(by, digest) });
  };

  it("signs a registrar's revocation only for its own devices, in this mesh, with a short expiry", async () => {
    const { signingStatus, signed } = world();
    const options = { context, signingStatus, nowSeconds: () => NOW } as RevokingOptions;
    const ask = (body: Uint8Array) => codeOf(() => coSignRevocation(options, body, new Uint8Array(32)));
    expect(await ask(revocation(stranger, [3]))).to.equal("not-registrar");
    expect(await ask(revocation(registrar, [3, 256]))).to.equal("not-registrar");
    expect(await ask(revocation(registrar, [10]))).to.equal("not-registrar");
    expect(await ask(revocation(registrar, [3], NOW + 60, other))).to.equal("not-registrar");
    expect(await ask(revocation(registrar, [3], NOW))).to.equal("bad-expiry");
    expect(await ask(revocation(registrar, [3], NOW + 86_400))).to.equal("bad-expiry");
    expect(signed).to.deep.equal([]);
    expect(await ask(revocation(registrar, [3]))).to.equal("done");
    signingStatus.silence = "endpoints disagree";
    expect(await ask(revocation(registrar, [3]))).to.equal("ledger-away");
    expect(signed).to.have.length(1);
  });

  it("signs a revocation only if it fits into one transaction", async () => {
    const { signingStatus, signed } = world();
    const many = { fleetId: 1n, batch: 7n, manifestRoot: toBeHex(1, 32), base: 1_024n, count: 1n << 20n };
    signingStatus.projection.apply(ledgerEvent("fleets", "BatchAppended", many));
    const options = { context, signingStatus, nowSeconds: () => NOW } as RevokingOptions;
    const ask = (indexes: number[]) =>
      codeOf(() => coSignRevocation(options, revocation(registrar, indexes), new Uint8Array(32)));
    const scattered = Array.from({ length: MAXIMUM_WORDS + 1 }, (_, i) => 1_024 + 256 * i);
    expect(await ask(scattered)).to.equal("too-many-words");
    expect(await ask(scattered.slice(1))).to.equal("done");
    expect(await ask(Array.from({ length: 1_024 }, (_, i) => 1_024 + i))).to.equal("done");
    expect(signed).to.have.length(2);
  });

  it("submits a signed revocation unless it is already on the ledger or pending", async () => {
    const { signingStatus } = world();
    const sent: string[] = [];
    let refusal: Error | undefined;
    const secret = new Uint8Array(32).fill(1);
    Object.assign(signingStatus, { committee: { keys: { bls: blstBls.publicKey(secret) } } });
    const options: RevokingOptions = {
      judgeAcmeRevocation: () => expect.fail("no ACME account is expected"),
      context,
      signingStatus,
      checks: { bls: blstBls, device: nativeSignatures },
      sender: {
        async send({ data }) {
          if (refusal !== undefined) throw refusal;
          sent.push(data);
          return { transactionHash: `0x${sent.length}`, blockNumber: 1, gasUsed: 1n };
        },
      },
      submitted: new Map(),
      nowSeconds: () => now,
    };
    let now = NOW;
    const submit = (indexes: readonly number[], expiry = NOW + 60, signed = indexes) => {
      const digest = revocationDigest(context.separators.revocations, revocationEntries(signed), 1, expiry);
      const revocation = { ...revocationEntries(indexes), reason: 1, expiry, signature: blstBls.sign(secret, digest) };
      return codeOf(() => submitRevocation(options, encodeSignedRevocation(revocation)));
    };
    expect(await submit([3], NOW + 60, [4]), "signed for another device").to.equal("bad-signature");
    expect(await submit([3])).to.equal("done");
    expect(await submit([3], NOW + 61)).to.equal("already-revoked");
    expect(await submit([3, 4])).to.equal("done");
    refusal = new Error("away");
    expect(await submit([5])).to.equal("Error: away");
    const repeated = await Promise.all([submit([5]), submit([3, 5], NOW + 61)]);
    expect(repeated, "a transaction that is in no block confirms nothing").to.deep.equal([
      "Error: away",
      "Error: away",
    ]);
    refusal = new LedgerError("reverted", "the ledger refused", { error: "StatementUsed" });
    expect(await submit([5]), "another's transaction came first").to.equal("already-revoked");
    refusal = undefined;
    expect(await submit([5])).to.equal("done");
    // As on Ethereum, where finality takes more than a quarter of an hour.
    Object.assign(signingStatus.projection, { genesis: { parameters: { phaseSeconds: 3_000n } } });
    now += 3_000;
    expect(await submit([3]), "on its way to finality").to.equal("already-revoked");
    now += 600;
    expect(await submit([3])).to.equal("done");
    now += 3_600;
    const entry = `0x00000000${toBeHex(1n << 3n, 32).slice(2)}`;
    signingStatus.projection.bitmap.change(1, entry, (before, mask) => ({ ...before, revoked: before.revoked | mask }));
    expect(await submit([3])).to.equal("already-revoked");
    expect(sent).to.have.length(4);
  });

  it("signs a grant only exactly as its operator approved it, and for this mesh", async () => {
    const { signingStatus, signed } = world();
    const folder = await scratchFolder();
    const values = {
      registrar: getBytes(address(9)),
      scopesHash: toBytes(1, 32),
      indexes: 5n,
      candidates: 0n,
      expiry: 9n,
      salt: toBytes(2, 32),
    };
    const statement = { name: "Grant", values } as const;
    const more = { ...statement, values: { ...values, indexes: 6n } };
    const ask = (asked: typeof statement, mesh = context) =>
      codeOf(() => coSignStatement(mesh, signingStatus, folder, encodeStatementRequest(asked), async () => 0n));
    expect(await ask(statement)).to.equal("not-approved");
    await approve(folder, governedDigest(context, statement), statement);
    expect(await ask(more)).to.equal("not-approved");
    expect(await ask(statement, other)).to.equal("not-approved");
    expect(signed).to.deep.equal([]);
    expect(await ask(statement)).to.equal("done");
    expect(signed).to.deep.equal([governedDigest(context, statement)]);
  });

  it("a validator signs a grant only within seven days of its approval, and other statements also later", async () => {
    const [{ signingStatus }, folder] = [world(), await scratchFolder()];
    const terms = { scopesHash: toBytes(1, 32), indexes: 5n, candidates: 0n, expiry: 9n, salt: toBytes(2, 32) };
    const grant = { name: "Grant", values: { registrar: getBytes(address(9)), ...terms } } as const;
    const cancellation = { name: "GrantCancellation", values: { grantId: 1n, expiry: 9n } } as const;
    const ask = (statement: StatementRequest) =>
      codeOf(coSignStatement(context, signingStatus, folder, encodeStatementRequest(statement), async () => 0n));
    let passed = 0;
    const clock = mock.method(systemClock, "now", () => Date.UTC(2030, 0) + 1_000 * passed);
    try {
      for (const statement of [grant, cancellation])
        await approve(folder, governedDigest(context, statement), statement);
      const answers = [];
      for (passed of [WEEK - 1, -WEEK, WEEK]) answers.push(await ask(grant));
      expect(answers).to.deep.equal(["done", "not-approved", "not-approved"]);
      expect(await ask(cancellation)).to.equal("done");
      await approve(folder, governedDigest(context, grant), grant);
      expect(await ask(grant), "approved again").to.equal("done");

      const path = join(folder, `${Buffer.from(governedDigest(context, grant)).toString("hex")}.json`);
      for (const stored of ['{ "name": "Grant" }', "null", "{"]) {
        await writeFile(path, stored);
        expect(await ask(grant), "without a time, as 0.7.0 stores it, or damaged").to.equal("not-approved");
      }
    } finally {
      clock.mock.restore();
    }
  });

  it("signs an approved cancellation only once the root CA has requested that recovery", async () => {
    const [{ signingStatus }, folder] = [world(), await scratchFolder()];
    const statement = { name: "RecoveryCancellation", values: { number: 2n } } as const;
    await approve(folder, governedDigest(context, statement), statement);
    const ask = (newest: bigint) =>
      codeOf(coSignStatement(context, signingStatus, folder, encodeStatementRequest(statement), async () => newest));
    expect([await ask(1n), await ask(2n)]).to.deep.equal(["no-recovery", "done"]);
  });

  it("signs a fleet transfer only to a finalised grant of the approved account", async () => {
    const { signingStatus } = world();
    const folder = await scratchFolder();
    const transfer = (grantId: bigint, fleetId = 1n) =>
      ({ name: "FleetTransfer", values: { fleetId, grantId, decisions: 0n, expiry: 9n } }) as const;
    const open = transfer(ANY_GRANT);
    await approve(folder, approvalName(open, governedDigest(context, open), address(9)), open);
    for (const id of [8, 9]) signingStatus.projection.grants.set(BigInt(id), { registrar: address(id) } as Grant);
    const ask = (asked: typeof open) =>
      codeOf(() => coSignStatement(context, signingStatus, folder, encodeStatementRequest(asked), async () => 0n));
    for (const asked of [open, transfer(8n), transfer(10n), transfer(9n, 2n)])
      expect(await ask(asked)).to.equal("not-approved");
    expect(await ask(transfer(9n))).to.equal("done");
  });

  const [recipient, account] = [new Uint8Array(20).fill(0x11), `0x${"11".repeat(20)}`];

  it("stores channel keys encrypted, and only from the registrar of their devices", async () => {
    const { signingStatus } = world();
    const scratch = await scratchFolder();
    const sealer = await openSealer(join(scratch, "kdf.json"), "a passphrase of a test", LIGHT_KDF);
    const store = await PskStore.open(scratch, sealer, context, signingStatus.projection);
    const message = (by: typeof registrar, index: number, expiry = NOW + 60): Uint8Array => {
      const keys = [{ index, key: new Uint8Array(32).fill(5) }];
      const fields = { fleetId: 1, keysHash: keccak_256(encodeKeyList(keys, recipient)), expiry };
      const digest = statementDigest(context.separators.fleets, "PreSharedKeys", fields);
      return encodePreSharedKeys({ fleetId: 1, expiry, keys, signature: sign(by, digest), recipient });
    };
    const ask = (body: Uint8Array) => codeOf(() => store.take(body, signingStatus, NOW, account));
    expect(await ask(message(stranger, 3))).to.equal("not-registrar");
    expect(await ask(message(registrar, 256))).to.equal("unknown-device");
    expect(await ask(message(registrar, 3, NOW))).to.equal("expired");
    expect(await ask(message(registrar, 3))).to.equal("done");
    const [sealed = ""] = (await readdir(scratch, { recursive: true })).filter((name) => name.endsWith(".sealed"));
    const stored = await readFile(join(scratch, sealed));
    expectNoSecret(stored, [Buffer.alloc(32, 5)]);
  });

  it("keeps only a device's newest channel key, in any order of arrival", async () => {
    const { signingStatus } = world();
    const scratch = await scratchFolder();
    const sealer = await openSealer(join(scratch, "kdf.json"), "a passphrase of a test", LIGHT_KDF);
    const message = (indexes: readonly number[], fill: number, expiry: number): Uint8Array => {
      const keys = indexes.map((index) => ({ index, key: new Uint8Array(32).fill(fill) }));
      const digest = statementDigest(context.separators.fleets, "PreSharedKeys", {
        fleetId: 1,
        keysHash: keccak_256(encodeKeyList(keys, recipient)),
        expiry,
      });
      return encodePreSharedKeys({ fleetId: 1, expiry, keys, signature: sign(registrar, digest), recipient });
    };
    const messages = [
      message([3, 4], 1, NOW + 60),
      message([3], 2, NOW + 90),
      message([3], 3, NOW + 120),
      message([3], 4, NOW + 120),
      message([5], 5, NOW + 60),
    ];
    const keysOf = (store: PskStore) =>
      [3, 4, 5].map((index) => store.find(preSharedKeyIdentity(context.meshId, index))?.[0]);
    const files = async () =>
      (await readdir(scratch, { recursive: true })).filter((name) => name.endsWith(".sealed")).length;
    const outcomes = new Set<string>();
    for (const order of [messages, messages.toReversed()]) {
      for (const name of await readdir(scratch, { recursive: true }))
        if (name.endsWith(".sealed")) await rm(join(scratch, name));
      const store = await PskStore.open(scratch, sealer, context, signingStatus.projection);
      for (const body of order) await store.take(body, signingStatus, NOW, account);
      await store.take(messages[0] as Uint8Array, signingStatus, NOW, account);
      const [three, ...rest] = keysOf(store);
      expect(three).to.be.oneOf([3, 4]);
      expect(rest).to.deep.equal([1, 5]);
      expect(await files()).to.equal(3);
      expect(keysOf(await PskStore.open(scratch, sealer, context, signingStatus.projection))).to.deep.equal(
        keysOf(store),
      );
      outcomes.add(String(three));
    }
    expect(outcomes.size).to.equal(1);
  });
});
