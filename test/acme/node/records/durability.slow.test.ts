/** Records of ACME accounts when requests between members fail, and when a member's folder is restored or lost. */
import { createReadStream, existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { overloaded } from "../../../../src/base/net/server-errors.js";
import { openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { encodeAcmeAccount } from "../../../../src/acme/core/acme.js";
import { decodeHandoverPage, encodeHandoverPage } from "../../../../src/acme/core/records.js";
import { historyOf, readHistory } from "../../../../src/acme/node/records/account-history.js";
import { backUp } from "../../../../src/commands/folders/backup.js";
import { restore } from "../../../../src/commands/folders/restore.js";
import { TO_RECIPIENT, backupKey } from "../../../backup-key.js";
import { applierTo, registerFleet, transferFleet } from "../../../ledger/support/events.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { eventually } from "../../../e2e/waiting.js";
import { BASE } from "../../../est/node/est-world.js";
import { AcmeClient } from "../acme-client.js";
import { AcmeMesh, binding } from "../acme-mesh.js";
import { AcmeUser } from "../acme-user.js";

describe("records of ACME accounts", () => {
  let mesh: AcmeMesh;
  let user: AcmeUser;

  beforeEach(async () => {
    mesh = await AcmeMesh.start();
    user = new AcmeUser(mesh.at(1));
    await user.register(binding());
    await mesh.spread(user);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const deactivate = async () => expect((await user.update({ status: "deactivated" })).outcome).to.equal("200");
  const isDeactivated = (number: number): boolean => mesh.recordOf(user, number)?.status === "deactivated";
  function isServing(number: number): boolean {
    try {
      mesh.at(number).records.handover.expectReady();
      return true;
    } catch {
      return false;
    }
  }
  const skipUntil = (what: string, milliseconds: number, isDone: () => boolean): Promise<boolean> =>
    eventually(what, async () => isDone() || void mesh.skipWaits(milliseconds));

  it("are not acknowledged without a quorum, also when the request is repeated", async () => {
    const [other, moved] = [new AcmeUser(mesh.at(1)), binding({ index: BASE + 1 })];
    const requests = [
      [other, () => other.register(moved)],
      [user, () => user.register(moved)],
      [user, () => user.update({ contact: ["mailto:ops@example.test"] })],
    ] as const;
    for (const [{ key }, request] of requests) {
      const digest = () => mesh.at(1).records.accounts.withKey(key)[0]?.digest;
      const before = digest();
      // Two members fail from the moment at which validator 1 has the change.
      for (const number of [3, 4])
        mesh.lies.set(number, (_path, honest) => (digest() === before ? honest() : Promise.reject(overloaded(1))));
      expect([(await request()).status, (await request()).status]).to.deep.equal([503, 503]);
      mesh.lies.clear();
      expect((await request()).status).to.equal(200);
    }
  });

  it("reach a member that has missed a change, without a request of the client", async () => {
    mesh.away.add(3);
    await deactivate();
    expect(isDeactivated(3)).to.equal(false);
    await skipUntil("member 3 has the change", 600_000, () => isDeactivated(3));
  });

  it("are fetched from a previous committee that was unreachable for an hour", async () => {
    await deactivate();
    for (const number of [1, 2, 3, 4]) mesh.away.add(number);
    await mesh.rotate([5, 6, 7, 8], []);
    await skipUntil("member 5 ends its wait", 3_600_000, () => isServing(5));
    expect(existsSync(join(mesh.at(5).folder, "taken-over"))).to.equal(false);
    mesh.away.clear();
    await skipUntil("member 5 has the change", 600_000, () => isDeactivated(5));
  });

  it("are handed over beside many that have ended with their registrar", async () => {
    const [by, { projection }] = [Wallet.createRandom(), mesh.world.signingStatus];
    registerFleet(projection, { fleetId: 2, base: 1_024, count: 1, registrar: by.address, expiry: 1n << 40n });
    const { credential } = binding({ by, fleetId: 2, index: 1_024 });
    for (let i = 0; i < 260; i++) {
      const account = encodeAcmeAccount({ credential, key: new AcmeUser(mesh.at(1)).key });
      for (const number of [1, 2]) mesh.at(number).records.accounts.add(historyOf({ account, contact: [] }, []));
    }
    transferFleet(projection, 2, `0x${"12".repeat(20)}`);
    await deactivate();
    await mesh.rotate([2, 3, 4, 5]);
    expect(isDeactivated(5)).to.equal(true);
  });

  it("are neither offered nor verified at a handover once their device is revoked", async () => {
    const { accounts } = mesh.at(1).records;
    const account = encodeAcmeAccount({ credential: binding().credential, key: user.key });
    const { encoded } = historyOf({ account, contact: [] }, []);
    const counted = async () => [
      (await accounts.page(new Uint8Array(4_096), null)).records.length,
      accounts.verified(encoded, { skipsEnded: true }) !== undefined,
    ];
    expect(await counted()).to.deep.equal([1, true]);
    const entries = `0x${(BASE >> 8).toString(16).padStart(8, "0")}${"ff".repeat(32)}`;
    applierTo(mesh.world.signingStatus.projection)("revocations", "Revoked", { entries });
    expect(await counted()).to.deep.equal([0, false]);
    await mesh.rotate([1, 2, 3, 5]);
    expect(await mesh.at(5).records.accounts.digests()).to.deep.equal(await accounts.digests());
  });

  it("are read to their end if a deadline passes and a request fails after each page", async () => {
    for (let i = 0; i < 3; i++) await new AcmeUser(mesh.at(1)).register(binding());
    await deactivate();
    for (const number of [1, 3, 4]) {
      let requests = 0;
      mesh.lies.set(number, async (_path, honest) => {
        if (++requests % 2 === 0) {
          mesh.skipWaits(10_000, 10_000);
          throw overloaded(1);
        }
        const { records, known } = decodeHandoverPage(await honest());
        const next = records[0] === undefined ? null : Buffer.from(readHistory(records[0], undefined).id, "hex");
        return encodeHandoverPage({ records: records.slice(0, 1), next, known });
      });
    }
    await mesh.restart(2, () => rm(mesh.at(2).folder, { recursive: true }));
    await mesh.ready(2);
    expect(isDeactivated(2)).to.equal(true);
  });

  describe("of a restored member", () => {
    const folder = (): string => dirname(mesh.at(2).folder);
    const erase = (): Promise<void> => rm(folder(), { recursive: true });
    const restoreFrom = (name: string) =>
      restore(createReadStream(name), folder(), { name, key: backupKey, replace: true });
    const isolate = (): void => void mesh.away.add(1).add(3).add(4);
    async function backUpAs(name: string): Promise<string> {
      await mesh.restart(2, () => backUp(folder(), join(mesh.folder, name), TO_RECIPIENT));
      return join(mesh.folder, name);
    }

    beforeEach(async () => {
      await mesh.restart(2, async () => {
        await erase();
        await (await openDataFolder(folder(), "validator")).close();
      });
      await mesh.ready(2);
    });

    it("keep the changes in the replaced folder, and the backup's copy of a damaged file", async () => {
      const [damaged, later] = [new AcmeUser(mesh.at(2)), new AcmeUser(mesh.at(1))];
      await damaged.register(binding());
      const file = await backUpAs("backup");
      await deactivate();
      await later.register(binding());
      await later.changeKey(new AcmeClient());
      await Promise.all([mesh.spread(user), mesh.spread(later)]);
      isolate();
      await writeFile(join(mesh.at(2).folder, "accounts", `${mesh.recordOf(damaged, 2)?.id}.cbor`), "damaged");
      await mesh.restart(2, () => restoreFrom(file));
      expect([isDeactivated(2), mesh.recordOf(later, 2)?.keys.length, mesh.recordOf(damaged, 2)?.status]).to.deep.equal(
        [true, 2, "valid"],
      );
    });

    it("come from the backup if those of the replaced folder cannot be listed", async () => {
      const [file, accounts] = [await backUpAs("backup"), join(mesh.at(2).folder, "accounts")];
      isolate();
      await mesh.restart(2, async () => {
        await rm(accounts, { recursive: true });
        await writeFile(accounts, "not a folder");
        await restoreFrom(file);
      });
      expect([mesh.recordOf(user, 2)?.status, isServing(2)]).to.deep.equal(["valid", false]);
    });

    it("keep the changes of a backup that is newer than the replaced folder", async () => {
      const older = await backUpAs("older");
      await deactivate();
      await mesh.spread(user);
      const newer = await backUpAs("newer");
      isolate();
      await mesh.restart(2, async () => {
        await erase();
        for (const file of [older, newer]) await restoreFrom(file);
      });
      expect(isDeactivated(2)).to.equal(true);
    });

    for (const hasBackup of [true, false]) {
      it(`are not served from an empty disk ${hasBackup ? "with" : "without"} a backup before a quorum has answered`, async () => {
        const file = await backUpAs("backup");
        await deactivate();
        isolate();
        await mesh.restart(2, async () => {
          await erase();
          if (hasBackup) await restoreFrom(file);
        });
        let attempts = 0;
        await skipUntil("attempts have failed", 10_000, () => ++attempts > 3);
        expect(isServing(2)).to.equal(false);
        mesh.away.clear();
        await mesh.ready(2);
        expect(isDeactivated(2)).to.equal(true);
        isolate();
        await mesh.restart(2);
        expect(isServing(2), "at the next start").to.equal(true);
      });
    }
  });
});
