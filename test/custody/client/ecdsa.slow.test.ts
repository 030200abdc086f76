/** Keys of the kinds `p256` and `secp256k1` with custodians on loopback: signatures, faults, repair, and Ethereum accounts. */
import { createHash, verify } from "node:crypto";
import { join } from "node:path";

import { expect } from "chai";
import { JsonRpcProvider, Transaction, verifyAuthorization, verifyMessage, verifyTypedData } from "ethers";

import { CURVES, scalarBytes } from "../../../src/base/crypto/ecdsa/curve.js";
import type { KeyKind } from "../../../src/custody/core/plan.js";
import { type KeyRecord, ecdsaPublicKey } from "../../../src/custody/core/record.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import { Operations } from "../../../src/custody/client/operations.js";
import { CustodianClient, ECDSA_AT_ONCE } from "../../../src/custody/client/custodian-client.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { CustodyKeys } from "../../../src/custody/client/library.js";
import { isRecoverable, publicKeyObject, signMessage } from "../../../src/custody/client/signatures.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { startChain } from "../../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const DIGEST = new Uint8Array(createHash("sha256").update(MESSAGE).digest());

/** OpenSSL is the judge. */
function isValid(record: KeyRecord, signature: Uint8Array): boolean {
  return verify("sha256", MESSAGE, { key: publicKeyObject(record), dsaEncoding: "ieee-p1363" }, signature);
}

describe("custodians of an ECDSA key", () => {
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let user: Uint8Array;
  /** Both are 2 of 4. The last server is on standby for the first. */
  let [p256, account] = [] as unknown as [KeyRecord, KeyRecord];

  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  const keyOf = (kind: KeyKind) => ({ ...newKey(servers.slice(0, 4), 2, user), kind });
  /** Asks custodians in the order of the plan. */
  async function withClient(work: (one: CustodianClient) => Promise<void>, coordinator?: "custodian"): Promise<void> {
    const one = new CustodianClient(client.folder.identity, undefined, undefined, coordinator && { coordinator });
    await work(one).finally(() => one.close());
  }

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    user = client.folder.identity.pin;
    servers = await startCustodians(path, 5, [client.pin]);
    const standby = [{ pin: server(4).identity.pin, endpoint: server(4).endpoint }];
    p256 = await createKey(client, "p256", { ...keyOf("p256"), mandate: { standby, silence: 3_600, refresh: 0 } });
    account = await createKey(client, "account", keyOf("secp256k1"));
  });
  after(async () => {
    client.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("record each signature with its digest at the three that take part", async () => {
    expect(isValid(account, await signMessage(client.custodians, account, MESSAGE))).to.equal(true);
    const { events, findings } = await auditKey(client, account);
    const signed = events.filter(({ action }) => action === "sign");
    expect(signed.map(({ digest, custodians }) => [digest, custodians.length])).to.deep.equal([[DIGEST, 3]]);
    expect(findings).to.deep.equal([]);
  });

  it("get simultaneous signatures of one client in turn", async () => {
    const { signEcdsa } = Operations.prototype;
    let [running, most] = [0, 0];
    Operations.prototype.signEcdsa = function (...values) {
      most = Math.max(most, ++running);
      return signEcdsa.apply(this, values).finally(() => running--);
    };
    const burst = Array.from({ length: 3 * ECDSA_AT_ONCE }, () =>
      client.custodians.signEcdsa(account, { digest: DIGEST }),
    );
    const signed = await Promise.all(burst).finally(() => Object.assign(Operations.prototype, { signEcdsa }));
    expect(signed.every(({ signature }) => isValid(account, signature))).to.equal(true);
    expect(most).to.equal(ECDSA_AT_ONCE);
  });

  it("sign with any three of four, each time with another nonce, also after restarts; two are too few", () =>
    withClient(async (one) => {
      const nonces = new Set<string>();
      for (const away of servers.slice(0, 4)) {
        await away.stop();
        const signed = await one.signEcdsa(p256, { digest: DIGEST });
        await away.start();
        expect(isValid(p256, signed.signature) && isRecoverable(p256, DIGEST, signed)).to.equal(true);
        nonces.add(signed.signature.subarray(0, 32).join());
      }
      expect(nonces.size).to.equal(4);
      for (const i of [0, 1]) await server(i).stop();
      const error = await one.signEcdsa(p256, { digest: DIGEST }).catch((reason: Error) => reason);
      for (const i of [0, 1]) await server(i).start();
      expect(error).to.have.property("code", "custody-too-few");
      expect(String(error)).to.contain("2 of the 3 shares").and.contain(server(0).endpoint);
    }));

  it("refuse other operations, and digests that cannot be signed", async () => {
    expect(await codeOf(client.custodians.sign(p256, MESSAGE))).to.equal("custody-kind");
    for (const digest of [MESSAGE, new Uint8Array(32), scalarBytes(CURVES.p256.order)]) {
      expect(await codeOf(client.custodians.signEcdsa(p256, { digest }))).to.equal("custody-digest");
    }
  });

  it("coordinate for a client, which accepts no high s and no wrong recovery identifier", () =>
    withClient(async (one) => {
      const signed = await one.signEcdsa(account, { message: MESSAGE });
      expect(isValid(account, signed.signature)).to.equal(true);
      const { order } = CURVES.secp256k1;
      const s = CURVES.secp256k1.reduce(signed.signature.subarray(32));
      const high = [...signed.signature.subarray(0, 32), ...scalarBytes(order - s)];
      for (const wrong of [high, signed.signature]) {
        const part = Uint8Array.of(...wrong, signed.recovery ^ 1);
        const all = servers.map(({ custodian }) => (custodian as Custodian).orders);
        for (const orders of all) orders.coordinate = async () => [{ seat: 0, part }];
        const code = await codeOf(one.signEcdsa(account, { message: MESSAGE }));
        for (const orders of all) Reflect.deleteProperty(orders, "coordinate");
        expect(code).to.equal("custody-too-few");
      }
    }, "custodian"));

  it("prove a wrong part to the others, which replace its custodian from standby", () =>
    withClient(async (one) => {
      server(1).lie();
      const accused = Promise.all([0, 2, 3].map((i) => new Promise<void>((done) => (server(i).onAccused = done))));
      expect(isValid(p256, await signMessage(one, p256, MESSAGE))).to.equal(true);
      await accused;
      await server(0).caretaker?.look();
      const repaired = (await one.successor(p256))?.record as KeyRecord;
      expect(repaired.plan.custodians.map(({ endpoint }) => endpoint)).to.deep.equal(
        [0, 4, 2, 3].map((i) => server(i).endpoint),
      );
      expect(isValid(p256, await signMessage(one, repaired, MESSAGE))).to.equal(true);
      await server(1).stop();
      await server(1).start();
    }));

  it("sign with several shares each, and keep the public key in a refresh", async () => {
    const key = newKey(servers.slice(0, 4), 3, user);
    const custodians = key.custodians.map((one, i) => ({ ...one, shares: i === 0 ? 2 : 1 }));
    const first = await createKey(client, "weighted", { ...key, custodians, kind: "p256" });
    const next = await rotateKey(client, "weighted", { without: [] });
    expect(ecdsaPublicKey(next)).to.deep.equal(ecdsaPublicKey(first));
    expect(next.keys.ecdsa).not.to.deep.equal(first.keys.ecdsa);
    expect(isValid(first, await signMessage(client.custodians, next, MESSAGE))).to.equal(true);
  });

  it("are an ordinary account of Ethereum, whose plain transaction is mined", async () => {
    const chain = await startChain();
    const provider = new JsonRpcProvider(chain.url, 31_337, { staticNetwork: true, cacheTimeout: -1 });
    try {
      const keys = new CustodyKeys({ ...client, close: async () => undefined });
      expect(await codeOf(keys.signer("p256"))).to.equal("custody-kind");
      const signer = await keys.signer("account", provider);
      const { address } = signer;
      const to = `0x${"77".repeat(20)}`;
      await chain.rpc("hardhat_setBalance", address, "0xde0b6b3a7640000");
      const receipt = await (await signer.sendTransaction({ to, value: 5n })).wait();
      expect([receipt?.status, receipt?.from, receipt?.gasUsed]).to.deep.equal([1, address, 21_000n]);
      expect(await provider.getBalance(to)).to.equal(5n);

      const legacy = { type: 0, to, nonce: 1, gasLimit: 21_000, gasPrice: 1, chainId: 1 };
      expect(Transaction.from(await signer.signTransaction(legacy))).to.include({ from: address, chainId: 1n });
      expect(await codeOf(signer.signTransaction({ ...legacy, from: to }))).to.equal("transaction-sender");
      expect(verifyMessage("hello", await signer.signMessage("hello"))).to.equal(address);
      const typed = [{ name: "Mail", chainId: 1 }, { Mail: [{ name: "to", type: "address" }] }, { to }] as const;
      const data = structuredClone(typed) as unknown as Parameters<typeof signer.signTypedData>;
      expect(verifyTypedData(...data, await signer.signTypedData(...data))).to.equal(address);
      const { signature, ...authorization } = await signer.authorize({ address: to });
      expect(authorization).to.deep.equal({ address: to, nonce: 1n, chainId: 31_337n });
      expect(verifyAuthorization(authorization, signature)).to.equal(address);
    } finally {
      provider.destroy();
      await chain.close();
    }
  });
});
