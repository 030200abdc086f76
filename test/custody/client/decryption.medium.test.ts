/** Custodians of an X25519 key on loopback, with repeated requests and those that the policy does not permit. */
import { join } from "node:path";

import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { x25519PublicKey } from "../../../src/custody/core/age-format.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import {
  type BeginRequest,
  encodeBeginRequest,
  encodeCommitRequest,
  encodeSession,
  encodeSignRequest,
} from "../../../src/custody/core/requests.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { recipientRecord } from "../../../src/custody/client/restoring/learning.js";
import { TransitKeys } from "../../../src/custody/vault/keys.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

describe("custodians of an X25519 key", () => {
  const clock = new FakeClock();
  const ephemeral = new Uint8Array(32).fill(3);
  const publicKey = x25519.getPublicKey(ephemeral);
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let record: KeyRecord;
  let custodian: Custodian;
  let user: Uint8Array;

  const secretOf = (key: KeyRecord): Promise<Uint8Array | undefined> =>
    client.custodians.decrypt(key, publicKey, (secret) => secret.slice());
  const begin = (changes: Partial<BeginRequest> = {}, by = user): Promise<Uint8Array> => {
    const { keyId } = record.plan;
    return custodian.operations.begin(
      encodeBeginRequest({ keyId, record: recordDigest(record), seat: 1, publicKey, ...changes }),
      by,
    );
  };

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    user = client.folder.identity.pin;
    servers = await startCustodians(path, 3, [client.pin], clock);
    const policy = { dailyLimit: 3, expires: Math.floor(clock.now() / 1_000) + 3 * 86_400 };
    record = await createKey(client, "backup", { ...newKey(servers, 2, user, policy), kind: "x25519" });
    custodian = servers[0]?.custodian as Custodian;
  });
  after(async () => {
    client.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  it("agree with the sender on a secret, also after their shares were replaced", async () => {
    const expected = x25519.getSharedSecret(ephemeral, x25519PublicKey(record));
    expect(await secretOf(record)).to.deep.equal(expected);
    record = await rotateKey(client, "backup", { without: [] });
    expect(await secretOf(record)).to.deep.equal(expected);
    await clock.advance(86_400_000);
  });

  it("perform each admitted operation once, and only for its client", async () => {
    const session = await begin();
    expect(await codeOf(custodian.operations.multiply(encodeSession(session), new Uint8Array(32)))).to.equal(
      "custody-session",
    );
    const second = await begin();
    await custodian.operations.multiply(encodeSession(second), user);
    expect(await codeOf(custodian.operations.multiply(encodeSession(second), user)), "replayed").to.equal(
      "custody-session",
    );
    const late = await begin();
    await clock.advance(31_000);
    expect(await codeOf(custodian.operations.multiply(encodeSession(late), user)), "late").to.equal("custody-session");
  });

  it("sign nothing with it", async () => {
    const { keyId } = record.plan;
    const asked = { keyId, record: recordDigest(record), seat: 1, message: publicKey };
    expect(await codeOf(custodian.operations.commit(encodeCommitRequest(asked), user))).to.equal("custody-kind");
    const session = await begin();
    expect(
      await codeOf(
        custodian.operations.sign(
          encodeSignRequest({ session, commitments: [{ seat: 1, hiding: publicKey, binding: publicKey }] }),
          user,
        ),
      ),
    ).to.equal("custody-session");
  });

  it("refuse other clients, points outside the subgroup, exceeded quotas and expired keys", async () => {
    expect(await codeOf(begin({}, new Uint8Array(32)))).to.equal("custody-user");
    expect(await codeOf(begin({ publicKey: new Uint8Array(32) }))).to.equal("custody-point");
    expect(await codeOf(begin({ seat: 2 })), "a share of another custodian").to.equal("custody-version");
    // One operation of the day is counted, and more may begin than the quota allows.
    const sessions = [await begin(), await begin(), await begin()];
    const codes = [];
    for (const session of sessions)
      codes.push(await codeOf(custodian.operations.multiply(encodeSession(session), user)));
    expect(codes).to.deep.equal(["it worked", "it worked", "custody-quota"]);
    expect(await codeOf(begin())).to.equal("custody-quota");
    await clock.advance(2 * 86_400_000);
    expect(await codeOf(begin())).to.equal("custody-expired");
  });

  it("can decrypt whenever the client encrypts, before and after the key's expiry", async () => {
    client.folder.clock = clock;
    const expires = Math.floor(clock.now() / 1_000) + 60;
    const brief = await createKey(client, "brief", { ...newKey(servers, 2, user, { expires }), kind: "x25519" });
    const transit = new TransitKeys(client, undefined, clock);
    const key = await transit.read("brief");
    for (const expected of ["it worked", "it worked", "custody-expired"]) {
      const uses = [secretOf(brief), recipientRecord(client, "brief"), transit.recipient(key, 1)];
      expect(await Promise.all(uses.map((use) => codeOf(use)))).to.deep.equal(uses.map(() => expected));
      await clock.advance(60_000);
    }
  });
});
