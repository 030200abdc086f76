/**
 * Custody keys with real servers on loopback: unavailable and restarted custodians, and requests that they have to
 * refuse.
 */
import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeCommitRequest, encodeRunRequest, encodeSignRequest } from "../../../src/custody/core/requests.js";
import { encodePlan } from "../../../src/custody/core/plan.js";
import { deleteKey } from "../../../src/custody/client/changes.js";
import {
  createKey,
  inspectKey,
  rotateKey,
  completePending,
  usableRecord,
} from "../../../src/custody/client/custody-keys.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { startServer } from "../../../src/base/net/server.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { deleteApproved, permit } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";
import { expectNoSecretInFolder, expectOverwritten } from "../../secrets.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");

async function adviceOf(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    () => "it worked",
    (error: { advice: unknown }) => error.advice,
  );
}

describe("custody keys of a client", () => {
  withoutDiskSynchronisation();
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let other: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let record: KeyRecord;

  const signs = async (key: KeyRecord, by = client): Promise<boolean> =>
    nativeSignatures.verifyEd25519(record.keys.ed25519, MESSAGE, await by.custodians.sign(key, MESSAGE));
  const sealedFiles = async ({ folder }: CustodianServer, kind: string): Promise<string[]> =>
    readdir(join(folder, "custody", kind));

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    other = await keysClient(join(path, "other"));
    servers = await startCustodians(path, 4, [client.pin], clock);
    record = await createKey(client, "deploy", newKey(servers, 2, client.folder.identity.pin, { dailyLimit: 6 }));
  });
  after(async () => {
    client.close();
    other.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  it("sign while enough custodians are available, also after restarts", async () => {
    expect(await signs(record)).to.equal(true);
    const [first, second] = servers as [CustodianServer, CustodianServer];
    await first.stop();
    await second.stop();
    expect(await signs(await usableRecord(client.folder, "deploy"))).to.equal(true);
    const states = (await inspectKey(client, record)).map(({ state }) => state);
    expect(states).to.deep.equal(["unreachable", "unreachable", "current", "current"]);
    await first.start();
    await second.start();
    expect(await signs(record)).to.equal(true);
  });

  it("are refused to other clients", async () => {
    expect(await codeOf(signs(record, other))).to.equal("custody-user");
    expect(await codeOf(createKey(other, "mine", newKey(servers, 2, other.folder.identity.pin)))).to.equal(
      "custody-silent",
    );
    expect(await codeOf(deleteKey(other, record, false))).to.equal("custody-silent");
    const unseen = await other.custodians.status(record.plan.custodians[0] as never, record.plan.keyId);
    expect(unseen).to.deep.equal({ records: [], deletion: 0, changes: [] });
    // A request with the customer's plan, sent by another client.
    const [server] = servers as [CustodianServer];
    const run = encodeRunRequest({ plan: encodePlan(record.plan), step: 0, messages: [] });
    const codes = await codeOf((async () => server.custodian?.run(run, other.folder.identity.pin))());
    expect(codes).to.equal("custody-customer");
  });

  it("use a session once, only for the client that started it", async () => {
    const custodian = servers[0]?.custodian as Custodian;
    const { pin } = client.folder.identity;
    const body = encodeCommitRequest({
      keyId: record.plan.keyId,
      record: recordDigest(record),
      seat: 1,
      message: MESSAGE,
    });
    const begin = async (): Promise<Uint8Array> => {
      const { session, hiding, binding } = await custodian.operations.commit(body, pin);
      return encodeSignRequest({
        session,
        commitments: [1, 2].map((seat) => ({ seat, hiding, binding })),
      });
    };
    const request = await begin();
    expect(await custodian.operations.sign(request, pin))
      .to.have.property("part")
      .with.length(34);
    expect(await codeOf((async () => custodian.operations.sign(request, pin))())).to.equal("custody-session");
    const stolen = await begin();
    expect(await codeOf((async () => custodian.operations.sign(stolen, other.folder.identity.pin))())).to.equal(
      "custody-session",
    );
    expect(await codeOf((async () => custodian.operations.sign(stolen, pin))())).to.equal("custody-session");
  });

  it("stop at the daily quota, also after a restart, and continue on the next day", async () => {
    let made = 0;
    let code: unknown = "it worked";
    while (code === "it worked" && made < 50) {
      code = await codeOf(signs(record));
      made++;
    }
    expect(code).to.equal("custody-quota");
    // Each of 4 shares can take part in 6 signatures, and a signature requires 2 shares.
    expect(made).to.be.at.most(13);
    for (const server of servers) {
      await server.stop();
      await server.start();
    }
    expect(await codeOf(signs(record))).to.equal("custody-quota");
    await clock.advance(86_400_000);
    expect(await signs(record)).to.equal(true);
  });

  it("keep their daily quota when custodians change places, and with them the seats of shares", async () => {
    const three = servers.slice(0, 3);
    const key = newKey(three, 2, client.folder.identity.pin, { dailyLimit: 1 });
    const limited = await createKey(client, "limited", { ...key, kind: "prf" });
    const derive = (record: KeyRecord): Promise<unknown> => codeOf(client.custodians.evaluate(record, MESSAGE));
    expect([await derive(limited), await derive(limited)]).to.deep.equal(["it worked", "custody-quota"]);
    const moved = limited.plan.custodians.slice(0, 1);
    const next = await rotateKey(client, "limited", { without: moved.map(({ pin }) => pin), custodians: moved });
    expect(next.plan.custodians.slice(2)).to.deep.equal(moved);
    expect(await derive(next)).to.equal("custody-quota");
  });

  it("have their shares replaced, and the older ones are erased once all custodians have the new ones", async () => {
    await clock.advance(86_400_000);
    const last = servers[3] as CustodianServer;
    // The shares are dealt, and one custodian becomes unavailable before it has stored its share.
    const { coordination } = client.custodians;
    client.custodians.coordination = (plan) => {
      const real = coordination.call(client.custodians, plan);
      return {
        ...real,
        ask: async (custodian, step, messages) => {
          if (step === 4 && custodian === 3) throw new Error("away");
          return real.ask(custodian, step, messages);
        },
      };
    };
    expect(await codeOf(rotateKey(client, "deploy", { without: [] }))).to.equal("custody-silent");
    expect(await signs(await usableRecord(client.folder, "deploy")), "the version before").to.equal(true);
    client.custodians.coordination = coordination;

    const { record: next } = await completePending(client, "deploy");
    expect(next?.plan.version).to.equal(2);
    expect(await signs(next as KeyRecord)).to.equal(true);
    const states = (await inspectKey(client, record)).map(({ state }) => state);
    expect(states, "the old shares").to.deep.equal(servers.map(() => "outdated"));
    expect(await signs(record), "a client with the old record").to.equal(true);
    expect((await inspectKey(client, next as KeyRecord)).map(({ state }) => state)).to.deep.equal(
      servers.map(() => "current"),
    );
    expect(await sealedFiles(last, "runs")).to.deep.equal([]);

    await permit(client, "deploy", { without: [last.identity.pin] }, clock);
    const third = await rotateKey(client, "deploy", { without: [last.identity.pin] });
    expect(third.plan.custodians).to.have.length(3);
    expect(await sealedFiles(last, "keys"), "of the custodian that was left out").to.deep.equal([]);
    expect(await signs(third)).to.equal(true);
    expect(await codeOf(rotateKey(client, "deploy", { without: [randomBytes(32)] }))).to.equal("custodian-unknown");
    expect(await codeOf(rotateKey(client, "deploy", { without: [], threshold: 3 }))).to.equal("custody-shares");
  });

  it("have their shares replaced also by a custodian that takes no more keys", async () => {
    const keys = join((servers[0] as CustodianServer).folder, "custody", "keys");
    const others = Array.from({ length: 10_000 }, (_, i) => join(keys, `${i.toString(16).padStart(32, "0")}.sealed`));
    for (const file of others) writeFileSync(file, "");
    const { version } = (await usableRecord(client.folder, "deploy")).plan;
    record = await rotateKey(client, "deploy", { without: [] });
    expect(record.plan.version).to.equal(version + 1);
    for (const file of others) rmSync(file);
  });

  it("are refused with the custodian's remedy", async () => {
    const mine = newKey(servers, 2, other.folder.identity.pin);
    expect(await adviceOf(createKey(other, "mine", mine))).to.contain(`--customer 0x${other.pin}`);
    expect(await adviceOf(deleteKey(other, record, false))).to.contain("keys add");

    const holder = await startServer({ port: 0, identity: client.folder.identity, routes: [], log: silentLogger });
    const [first, second, third] = newKey(servers, 2, client.folder.identity.pin).custodians as unknown as [
      Target,
      Target,
      Target,
    ];
    const creation = (last: Target) => {
      const custodians = [first, second, last].map((one) => ({ ...one, shares: 1 }));
      return adviceOf(createKey(client, "x", { ...newKey(servers, 2, client.folder.identity.pin), custodians }));
    };
    const endpoint = `127.0.0.1:${holder.port}`;
    expect(await creation({ pin: client.folder.identity.pin, endpoint })).to.contain("custodian init --customer");
    expect(await creation({ ...third, endpoint })).to.contain("Compare the custodian's pin");
    await holder.close(0);
    expect(await creation({ ...third, endpoint })).to.contain("when they can be reached");
  });

  it("are created although custodians restart before each step, and can be created again after an incomplete creation", async () => {
    const key = newKey(servers, 3, client.folder.identity.pin);
    const { coordination } = client.custodians;
    let isAway = true;
    client.custodians.coordination = (plan) => {
      const real = coordination.call(client.custodians, plan);
      return {
        ...real,
        async ask(custodian, step, messages) {
          if (isAway && step === 4 && custodian === 0) throw new Error("away");
          await servers[custodian]?.stop();
          await servers[custodian]?.start();
          return real.ask(custodian, step, messages);
        },
      };
    };
    // Only plain recovery files can approve the deletion of the first attempt.
    const plain = { ...key, recoveryTo: [await scratchFolder(), await scratchFolder()] };
    expect(await codeOf(createKey(client, "second", plain))).to.equal("custody-silent");
    expect(await codeOf(usableRecord(client.folder, "second"))).to.equal("key-unfinished");
    const givenUp = (await client.folder.read("second")).pending?.record.plan.keyId as Uint8Array;
    isAway = false;
    const second = await createKey(client, "second", plain);
    client.custodians.coordination = coordination;
    const signature = await client.custodians.sign(second, MESSAGE);
    expect(nativeSignatures.verifyEd25519(second.keys.ed25519, MESSAGE, signature)).to.equal(true);
    expect(await codeOf(createKey(client, "second", key))).to.equal("key-exists");

    // The first attempt is deleted where it was stored.
    await clock.advance(3_600_000);
    const deleted = await Promise.all(servers.map(async ({ custodian }) => custodian?.deleteDue()));
    expect(deleted).to.deep.equal(servers.map((_, i) => (i === 0 ? [] : [Buffer.from(givenUp).toString("hex")])));
  });

  it("cannot be rotated before custodians have created them", async () => {
    const { coordination } = client.custodians;
    client.custodians.coordination = (plan) => ({
      ...coordination.call(client.custodians, plan),
      ask: () => Promise.reject(new Error("away")),
    });
    const key = newKey(servers, 2, client.folder.identity.pin);
    expect(await codeOf(createKey(client, "third", key))).to.equal("custody-silent");
    client.custodians.coordination = coordination;
    expect(await codeOf(rotateKey(client, "third", { without: [] }))).to.equal("key-unknown");
  });

  it("have no unencrypted share on a disk", async () => {
    const [server] = servers as [CustodianServer];
    const [name = ""] = await sealedFiles(server, "keys");
    const content = await readFile(join(server.folder, "custody", "keys", name), "utf8");
    expect(Object.keys(JSON.parse(content) as object)).to.have.members(["version", "purpose", "salt", "sealed"]);
    const kept = await server.vault?.key(name.replace(".sealed", ""));
    const shares = (kept?.versions ?? []).flatMap((version) => [...version.shares.values()]);
    await expectNoSecretInFolder(
      server.folder,
      shares.flatMap(({ g1, ed25519 }) => [g1, ed25519]),
    );
  });

  it("are deleted after the delay, unless the deletion is cancelled", async () => {
    const current = await usableRecord(client.folder, "deploy");
    expect(await codeOf(deleteKey(client, current, false))).to.equal("custody-unapproved");
    const deletion = await deleteApproved(client, "deploy");
    expect(deletion).to.equal(Math.floor(clock.now() / 1_000) + 3_600);
    expect(await codeOf(signs(current))).to.equal("custody-deletion");
    expect(await codeOf(rotateKey(client, "deploy", { without: [] }))).to.equal("custody-silent");
    expect(await deleteKey(client, current, true)).to.equal(0);
    expect(await signs(current)).to.equal(true);

    await deleteApproved(client, "deploy");
    const holding = servers.slice(0, 3);
    await clock.advance(3_599_000);
    for (const { custodian } of holding) expect(await custodian?.deleteDue()).to.deep.equal([]);
    for (const server of holding) {
      await server.stop();
      await server.start();
    }
    await clock.advance(1_000);
    for (const server of holding) {
      const id = Buffer.from(record.plan.keyId).toString("hex");
      await expectOverwritten(join(server.folder, "custody", "keys", `${id}.sealed`), async () => {
        expect(await server.custodian?.deleteDue()).to.deep.equal([id]);
      });
      expect(await sealedFiles(server, "keys")).not.to.include(`${id}.sealed`);
    }
    expect(await codeOf(signs(current))).to.equal("custody-version");
  });
});
