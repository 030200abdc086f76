/** `keys approve` when several requests have the same digest. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { deleteKey } from "../../../src/custody/client/changes.js";
import { approveRotation, createKey, inspectKey } from "../../../src/custody/client/custody-keys.js";
import { changeDigest } from "../../../src/custody/core/approval.js";
import { termsOf } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import {
  type CustodianServer,
  PASSPHRASE,
  codeOf,
  keysClient,
  newKey,
  startCustodians,
} from "../../custody/client/custodian-servers.js";

type Client = Awaited<ReturnType<typeof keysClient>>;

describe("swarmkeep keys approve", () => {
  let path: string;
  let owner: Client;
  let thief: Client;
  let approver: Client;
  let servers: CustodianServer[];
  let record: KeyRecord;

  const approve = (...words: readonly string[]) =>
    swarmkeepInProcess(["keys", "approve", "shared", ...words, "--data", join(path, "approver")], {
      SWARMKEEP_PASSPHRASE: PASSPHRASE,
    });
  const sign = (by: Client, content: Uint8Array) => codeOf(by.custodians.sign(record, content));
  const fileWith = async (text: string) => {
    const [file, content] = [join(path, text), new TextEncoder().encode(text)];
    await writeFile(file, content);
    return { file, content };
  };

  before(async () => {
    path = await scratchFolder();
    owner = await keysClient(join(path, "owner"));
    thief = await keysClient(join(path, "thief"));
    approver = await keysClient(join(path, "approver"));
    servers = await startCustodians(path, 3, [owner.pin]);
    const users = [owner, thief, approver].map(({ folder }) => folder.identity.pin);
    const policy = { users, approvers: users.slice(1), approvals: 1 };
    record = await createKey(owner, "shared", newKey(servers, 2, owner.folder.identity.pin, policy));
    await approver.folder.write("shared", { record, pending: undefined, unfinished: undefined });
  });
  after(async () => {
    for (const one of [owner, thief, approver]) one.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("does not approve a thief's request together with another user's for the same content", async () => {
    const { file, content } = await fileWith("release");
    for (const one of [owner, thief]) expect(await sign(one, content)).to.equal("custody-unapproved");
    const refused = await approve(file);
    expect(await sign(thief, content)).to.equal("custody-unapproved");
    expectSentence(refused, "usage", "approval-ambiguous");
    expect(refused.stderr).to.contain(owner.pin).and.to.contain(thief.pin);

    expect((await approve(file, "--user", owner.pin)).code).to.equal(0);
    expect(await sign(thief, content)).to.equal("custody-unapproved");
    expect(await sign(owner, content)).to.equal("it worked");
  });

  it("does not take a thief's change for an operation with the same digest", async () => {
    const plan = await approveRotation(thief, record, { without: [], policy: { approvals: 0 } });
    expect(await sign(thief, termsOf(plan))).to.equal("custody-unapproved");
    const digest = ["--sha256", bytesToHex(changeDigest(plan))];
    const missing = async () => (await inspectKey(owner, record))[0]?.changes[0]?.missing;
    const refused = await approve(...digest);
    expect(await missing()).to.equal(1);
    expectSentence(refused, "usage", "approval-ambiguous");

    expect((await approve(...digest, "--action", "sign")).code).to.equal(0);
    expect(await missing()).to.equal(1);
    expect((await approve(...digest, "--action", "change")).code).to.equal(0);
    expect(await missing()).to.equal(0);
  });

  it("approves no deletion that a custodian reports under the digest of a file", async () => {
    const { file, content } = await fileWith("letter");
    expect(await sign(owner, content)).to.equal("custody-unapproved");
    const liar = servers[0]?.custodian as Custodian;
    const real = liar.approve.bind(liar);
    const subject = { record: recordDigest(record), user: record.plan.customer, digest: sha256(content) };
    liar.approve = async (...request) => [
      ...(await real(...request)),
      { ...subject, action: "delete", asked: 0, approvals: [], spent: [] },
    ];
    expect((await approve(file)).code).to.equal(0);
    expect(await codeOf(deleteKey(owner, record, false))).to.equal("custody-unapproved");
    expect(await sign(owner, content)).to.equal("it worked");
  });
});
