/** Operations and deletions that the policy of a key permits only with the approval of other users. */
import { createHash } from "node:crypto";

import { expect } from "chai";

import type { KeyRecord } from "../../../src/custody/core/record.js";
import { recordDigest } from "../../../src/custody/core/record.js";
import {
  approveOperation,
  digestsOf,
  requestedOperations,
  requestsFor,
} from "../../../src/custody/client/approvals.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import { deleteKey } from "../../../src/custody/client/changes.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const text = (content: string): Uint8Array => new TextEncoder().encode(content);
const RELEASE = text("release 1");
const DAY = 86_400_000;

describe("a key whose operations take approvals", () => {
  const clock = new FakeClock(1_700_000_000_000);
  type Client = Awaited<ReturnType<typeof keysClient>>;
  let [client, other, third]: Client[] = [];
  let servers: CustodianServer[];
  let record: KeyRecord;

  before(async () => {
    const parent = await scratchFolder();
    [client, other, third] = await Promise.all(["a", "b", "c"].map((name) => keysClient(`${parent}/${name}`)));
    const clients = [client, other, third] as [Client, Client, Client];
    const users = clients.map(({ folder }) => folder.identity.pin);
    servers = await startCustodians(parent, 3, [clients[0].pin], clock);
    const policy = { users, approvers: users.slice(1), approvals: 2, deletionApprovals: 1 };
    record = await createKey(clients[0], "deploy", newKey(servers, 2, users[0] as Uint8Array, policy));
  });
  after(async () => {
    for (const one of [client, other, third]) one?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  const sign = (by: Client | undefined, message: Uint8Array): Promise<unknown> =>
    codeOf((by as Client).custodians.sign(record, message));
  /** Approves what is asked for with some content, on the machine of a user. */
  const approve = async (by: Client | undefined, content: Uint8Array): Promise<unknown> => {
    const requests = await requestedOperations(by as Client, record);
    const { pin } = (by as Client).folder.identity;
    return codeOf(
      (async () => {
        for (const one of requestsFor(requests, digestsOf(record, content), pin))
          await approveOperation(by as Client, record, one);
      })(),
    );
  };

  it("signs a message once for its requester after enough other users have approved it", async () => {
    expect(await sign(client, RELEASE)).to.equal("custody-unapproved");
    expect(await approve(client, RELEASE), "by itself").to.equal("approval-own");
    expect(await approve(other, text("release 2")), "other content").to.equal("approval-unknown");
    expect(await approve(other, RELEASE)).to.equal("it worked");
    expect(await approve(other, RELEASE), "twice").to.equal("it worked");
    expect(await sign(client, RELEASE), "one approval of two").to.equal("custody-unapproved");
    expect(await approve(third, RELEASE)).to.equal("it worked");
    expect(await sign(client, text("release 2")), "another message").to.equal("custody-unapproved");
    expect(await sign(other, RELEASE), "another user").to.equal("custody-unapproved");
    const [first] = servers as [CustodianServer];
    await first.stop();
    await first.start();
    expect(await sign(client, RELEASE)).to.equal("it worked");
    expect(await sign(client, RELEASE), "replayed").to.equal("custody-unapproved");
    expect(await approve(other, RELEASE)).to.equal("it worked");
    expect(await sign(client, RELEASE), "an approval of before").to.equal("custody-unapproved");
  });

  it("lists a repeated request without the approvals that its first run has used", async () => {
    const again = text("again");
    const counts = async (): Promise<number[]> => {
      const requests = await requestedOperations(other as Client, record);
      const { pin } = (other as Client).folder.identity;
      return requestsFor(requests, digestsOf(record, again), pin).map(({ approvals }) => approvals.length);
    };
    expect(await sign(client, again)).to.equal("custody-unapproved");
    for (const one of [other, third]) await approve(one, again);
    expect(await counts()).to.deep.equal([2]);
    expect(await sign(client, again)).to.equal("it worked");
    expect(await counts(), "used").to.deep.equal([0]);
    expect(await sign(client, again)).to.equal("custody-unapproved");
    expect(await counts(), "repeated").to.deep.equal([0]);
    await approve(other, again);
    expect(await counts()).to.deep.equal([1]);
  });

  it("lets no approver displace a user's requests by approving invented deletions", async () => {
    const [customer, thief, user] = [client, other, third] as [Client, Client, Client];
    const { pin } = customer.folder.identity;
    const policy = { users: [pin, user.folder.identity.pin], approvers: [thief.folder.identity.pin], approvals: 1 };
    const key = await createKey(customer, "flooded", newKey(servers, 2, pin, policy));
    expect(await codeOf(customer.custodians.sign(key, RELEASE))).to.equal("custody-unapproved");
    const subject = { record: recordDigest(key), action: "delete", user: pin, digest: recordDigest(key) } as const;
    for (let i = 0; i < 16; i++) await approveOperation(thief, key, { ...subject, digest: new Uint8Array(32).fill(i) });
    expect((await requestedOperations(user, key)).map(({ action }) => action)).to.have.members(["sign", "delete"]);
    const ofUser = { ...subject, user: user.folder.identity.pin };
    expect(await codeOf(approveOperation(thief, key, ofUser))).to.equal("custody-customer");
  });

  it("lets no user displace another's requests by approving invented operations", async () => {
    const [user, thief, approver] = [client, other, third] as [Client, Client, Client];
    const users = [user, thief, approver].map(({ folder }) => folder.identity.pin);
    const { pin } = user.folder.identity;
    const key = await createKey(user, "crowded", newKey(servers, 2, pin, { users, approvals: 2 }));
    const subjectOf = (content: Uint8Array) =>
      ({
        record: recordDigest(key),
        action: "sign",
        user: pin,
        digest: digestsOf(key, content)[0] as Uint8Array,
      }) as const;
    // The thief's approval of the second message precedes its request.
    const messages = [RELEASE, text("foreseen")] as const;
    await approveOperation(thief, key, subjectOf(messages[1]));
    for (const message of messages) {
      expect(await codeOf(user.custodians.sign(key, message))).to.equal("custody-unapproved");
      for (const one of [thief, approver]) await approveOperation(one, key, subjectOf(message));
    }
    for (let i = 0; i < 17; i++) await approveOperation(thief, key, subjectOf(Uint8Array.of(i)));
    expect(await codeOf(user.custodians.sign(key, text("a further one")))).to.equal("custody-unapproved");
    expect(await requestedOperations(approver, key), "16 of the thief").to.have.length(16 + 3);
    for (const message of messages) expect(await codeOf(user.custodians.sign(key, message))).to.equal("it worked");
  });

  it("forgets approvals after a day", async () => {
    const late = text("late");
    expect(await sign(client, late)).to.equal("custody-unapproved");
    for (const one of [other, third]) expect(await approve(one, late)).to.equal("it worked");
    await clock.advance(DAY);
    expect(await sign(client, late)).to.equal("custody-unapproved");
    await clock.advance(DAY);
    expect(await requestedOperations(other as Client, record)).to.deep.equal([]);
  });

  it("keeps clients that are not users of a key out of its approvals", async () => {
    const stranger = await keysClient(await scratchFolder());
    expect(await sign(client, RELEASE)).to.equal("custody-unapproved");
    expect(await codeOf(requestedOperations(stranger, record))).to.equal("custody-version");
    const digest = Uint8Array.from(createHash("sha256").update(RELEASE).digest());
    const subject = {
      record: recordDigest(record),
      action: "sign",
      user: stranger.folder.identity.pin,
      digest,
    } as const;
    expect(await codeOf(approveOperation(other as Client, record, subject))).to.equal("custody-version");
    stranger.close();
  });

  it("schedules a key's deletion only after another user has approved it", async () => {
    expect(await codeOf(deleteKey(client as Client, record, false))).to.equal("custody-unapproved");
    expect(await sign(client, RELEASE), "still in use").to.equal("custody-unapproved");
    const asked = (await requestedOperations(other as Client, record)).filter(({ action }) => action === "delete");
    expect(asked).to.have.length(1);
    for (const one of asked) await approveOperation(other as Client, record, one);
    expect(await deleteKey(client as Client, record, false)).to.equal(
      clock.now() / 1_000 + record.plan.policy.deletionDelay,
    );
    expect(await sign(client, RELEASE)).to.equal("custody-deletion");
    expect(await deleteKey(third as Client, record, true)).to.equal(0);
    expect(await codeOf(deleteKey(client as Client, record, false)), "replayed").to.equal("custody-unapproved");
    const { events, findings } = await auditKey(client as Client, record);
    expect(findings).to.deep.equal([]);
    expect(events.filter(({ action }) => action === "approve")).not.to.have.length(0);
  });
});
