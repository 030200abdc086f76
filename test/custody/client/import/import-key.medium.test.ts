/** Imports that were interrupted, and the trial of a key under each policy. */
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { join } from "node:path";

import { bech32 } from "@scure/base";
import { expect } from "chai";
import { Wallet, encryptKeystoreJsonSync } from "ethers";

import { parseHours } from "../../../../src/custody/core/hours.js";
import { STEP } from "../../../../src/custody/core/message.js";
import type { OperationRequest } from "../../../../src/custody/core/operation-approval.js";
import type { KeyRecord } from "../../../../src/custody/core/record.js";
import { approveOperation, requestedOperations } from "../../../../src/custody/client/approvals.js";
import { newKeyFor } from "../../../../src/custody/client/choosing.js";
import { expectReplaced, importKey } from "../../../../src/custody/client/import/import-key.js";
import { readKeyFile } from "../../../../src/custody/client/import/key-file.js";
import { ed25519Secret, secretAs, x25519Secret } from "../../../../src/custody/client/import/secret-key.js";
import { custodianText } from "../../../../src/custody/core/mandate.js";
import { type KeySettings } from "../../../../src/custody/client/new-key.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { deleteApproved } from "../approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "../custodian-servers.js";

describe("the import of a key", () => {
  let folder: string;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];

  before(async () => {
    folder = await scratchFolder();
    client = await keysClient(join(folder, "client"));
    servers = await startCustodians(folder, 4, [client.pin]);
  });
  after(async () => {
    client?.close();
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  const settings = (operations: readonly (1 | 2 | 3)[] = [1], from = 0) =>
    newKey(servers.slice(from, from + 3), 2, client.folder.identity.pin, { operations });

  it("is tried with a message that the policy permits", async () => {
    for (const operation of [1, 2, 3] as const) {
      const secret = ed25519Secret(randomBytes(32));
      const { keys } = await importKey(client, `for-${operation}`, settings([operation]), secret);
      expect(Buffer.from(keys.ed25519).equals(secret.publicKey)).to.equal(true);
    }
  });

  it("is tried once others have approved it, if the policy requires that", async () => {
    const other = await keysClient(join(folder, "other"));
    const users = [client, other].map((one) => one.folder.identity.pin);
    for (const secret of [ed25519Secret(randomBytes(32)), x25519Secret(randomBytes(32))]) {
      const key = newKey(servers.slice(0, 3), 2, client.folder.identity.pin, { users, approvals: 1 });
      const imported = () => importKey(client, `approved-${secret.kind}`, key, secret);
      expect(await codeOf(imported())).to.equal("custody-unapproved");
      const { record } = await client.folder.read(`approved-${secret.kind}`);
      const [request, ...more] = await requestedOperations(other, record as KeyRecord);
      expect(more).to.deep.equal([]);
      await approveOperation(other, record as KeyRecord, request as OperationRequest);
      expect(Buffer.from((await imported()).keys.ed25519).equals(secret.publicKey)).to.equal(true);
    }
    other.close();
  });

  it("is tried again with custodians that were chosen", async () => {
    const secret = ed25519Secret(randomBytes(32));
    const candidates = servers.map(({ identity, endpoint }) => ({ pin: identity.pin, endpoint }));
    const imported = async () =>
      importKey(client, "chosen", await newKeyFor(client, "chosen", { custodians: 3, candidates }), secret);
    const { plan } = await imported();
    expect((await imported()).plan).to.deep.equal(plan);
  });

  it("is refused if it is repeated with other settings, and names them", async () => {
    const secret = ed25519Secret(randomBytes(32));
    const custodians = settings().custodians.map(custodianText);
    const expires = Math.floor(Date.now() / 1_000) + 86_400;
    const imported = async (given: Partial<KeySettings>) =>
      importKey(client, "twice", await newKeyFor(client, "twice", { custodians, expires, ...given }), secret);
    await imported({});
    await imported({ expires: expires + 60, custodians: custodians.toReversed() });
    const other = new Uint8Array(randomBytes(32));
    const differences: [string, Partial<KeySettings>][] = [
      ["--custodian", { custodians: settings([1], 1).custodians.map(custodianText) }],
      ["--custodians, --shares", { custodians: 4 }],
      ["--shares", { shares: 5 }],
      ["--threshold", { threshold: 3 }],
      ["--user", { users: [other] }],
      ["--allow", { operations: [2] }],
      ["--daily", { dailyLimit: 5 }],
      ["--lifetime", { expires: expires - 60 }],
      ["--lifetime", { expires: expires + 86_400 }],
      ["--lifetime", { expires: 0 }],
      ["--deletion-delay", { deletionDelay: 3_600 }],
      ["--hours", { hours: [parseHours("sat")] }],
      ["--approver", { approvers: [other] }],
      ["--change-approvals, --approver", { changeApprovals: 2 }],
      ["--silence, --refresh", { refresh: 86_400 }],
      ["--recovery-to", { recoveryTo: [folder] }],
    ];
    for (const [options, given] of differences) {
      expect(await imported(given).catch((error: Error) => error.message)).to.equal(
        `the key "twice" already exists, with other values of ${options}`,
      );
    }
  });

  it("replaces the file of an Ed25519 key only with both of its uses, in either order", async () => {
    const secret = ed25519Secret(randomBytes(32));
    await importKey(client, "decrypting", settings(), secretAs(secret, "x25519"));
    expect(await codeOf(expectReplaced(client, secret, "x25519", undefined))).to.equal("source-needed");
    await expectReplaced(client, secret, "x25519", "ed25519");
    await importKey(client, "signing", settings(), secret);
    await expectReplaced(client, secret, "ed25519", undefined);
    await deleteApproved(client, "decrypting");
    expect(await codeOf(expectReplaced(client, secret, "ed25519", undefined))).to.equal("custody-deletion");
  });

  it("does not replace a file that contains other secrets too", async () => {
    const line = (prefix: string): string => `${bech32.encodeFromBytes(prefix, randomBytes(32)).toUpperCase()}\n`;
    const age = `# created: 2026-05-31\n${line("age-secret-key-")}`;
    const pem = String(generateKeyPairSync("x25519").privateKey.export({ format: "pem", type: "pkcs8" }));
    const { address, privateKey, mnemonic } = Wallet.createRandom();
    const keystore = (more: object): string =>
      encryptKeystoreJsonSync({ address, privateKey, ...more }, "passphrase", { scrypt: { N: 16 } });
    const outcomeOf = async (file: string) => {
      const secret = await readKeyFile(Buffer.from(file), async () => "passphrase");
      return codeOf(expectReplaced(client, secret, secret.kind, undefined));
    };
    for (const file of [age, pem, keystore({})]) expect(await outcomeOf(file)).to.equal("it worked");
    const mixed = [
      age + line("age-secret-key-pq-"),
      line("age-plugin-tpm-") + age,
      `${age}# ${line("age-secret-key-")}`,
      pem.trim() + pem,
      keystore({ mnemonic: { entropy: mnemonic?.entropy } }),
    ];
    expect(await Promise.all(mixed.map(outcomeOf))).to.deep.equal(mixed.map(() => "source-needed"));
  });

  it("is completed by the same call after an interruption, and leaves no shares behind if it is given up", async () => {
    const { custodians } = client;
    const { coordination } = custodians;
    /** The last custodian does not store its share. */
    const interrupted = async (
      name: string,
      secret: ReturnType<typeof ed25519Secret>,
      more = {},
    ): Promise<Uint8Array> => {
      custodians.coordination = (plan) => {
        const real = coordination.call(custodians, plan);
        return {
          ...real,
          async ask(custodian, step, ...rest) {
            if (step === STEP.store && custodian === 2) throw new Error("away");
            return real.ask(custodian, step, ...rest);
          },
        };
      };
      expect(await codeOf(importKey(client, name, { ...settings(), ...more }, secret))).to.equal("custody-silent");
      custodians.coordination = coordination;
      return (await client.folder.read(name)).pending?.record.plan.keyId as Uint8Array;
    };

    const secret = ed25519Secret(randomBytes(32));
    const begun = await interrupted("completed", secret);
    expect((await importKey(client, "completed", settings(), secret)).plan.keyId).to.deep.equal(begun);
    expect(await codeOf(importKey(client, "completed", settings(), ed25519Secret(randomBytes(32))))).to.equal(
      "key-exists",
    );

    const other = ed25519Secret(randomBytes(32));
    // Only plain recovery files can approve the deletion.
    const plain = { recoveryTo: [await scratchFolder(), await scratchFolder()] };
    const givenUp = await interrupted("moved", other, plain);
    const { plan } = await importKey(client, "moved", { ...settings([1], 1), ...plain }, other);
    expect(plan.keyId).not.to.deep.equal(givenUp);
    const [first] = newKey(servers, 2, client.folder.identity.pin).custodians;
    const { deletion } = await custodians.status(first as NonNullable<typeof first>, givenUp);
    expect(deletion).to.be.above(0);

    // A backup of the folder does not know that the import was completed.
    const inUse = await interrupted("restored", other);
    const backup = await client.folder.read("restored");
    await importKey(client, "restored", settings(), other);
    await client.folder.write("restored", backup);
    expect(await codeOf(importKey(client, "restored", settings([1], 1), secret))).to.equal("key-exists");
    expect(await custodians.status(first as NonNullable<typeof first>, inUse)).to.include({ deletion: 0 });
  });
});
