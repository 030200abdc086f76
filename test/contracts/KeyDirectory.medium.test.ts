import { expect } from "chai";

import {
  DAY,
  GROUP_SECRET,
  connection,
  deployMesh,
  gasOf,
  genesisOf,
  officeOf,
  openMesh,
  secretOf,
  submit,
  word,
} from "./mesh.js";
import {
  CUSTOMER,
  type Update,
  deployDirectory,
  post,
  rootOf,
  signUpdate,
  updateOf,
  withDirectory,
} from "./key-directory-fixture.js";
import { install, move, prepare, use } from "./move-fixture.js";
import { release1, release2 } from "./releases.js";

const { ethers, networkHelpers } = connection;
const { loadFixture } = networkHelpers;

/** Complete transactions with 300 bytes of records: those of one key. */
const UPDATE_CEILING = 250_000n;

const prefixOf = (root: string): string => root.slice(0, 2 + 2 * 23);
const fixture = () => withDirectory(connection);
const second = (rest: Partial<Update> = {}) =>
  updateOf({ version: 2n, previousRoot: rootOf(1), root: rootOf(2), ...rest });

describe("KeyDirectory", () => {
  it("publishes each update of a customer's key records with a link to the previous update", async () => {
    const { mesh, directory } = await loadFixture(fixture);
    expect([...(await directory.directoryOf(CUSTOMER))]).to.deep.equal([0n, 0n, prefixOf(word(0))]);
    await expect(post(mesh, directory, updateOf()))
      .to.emit(directory, "RecordsChanged")
      .withArgs(CUSTOMER, 1n, rootOf(1), 0n, "0x81");
    const block = BigInt(await ethers.provider.getBlockNumber());
    expect([...(await directory.directoryOf(CUSTOMER))]).to.deep.equal([1n, block, prefixOf(rootOf(1))]);
    await expect(post(mesh, directory, second()))
      .to.emit(directory, "RecordsChanged")
      .withArgs(CUSTOMER, 2n, rootOf(2), block, "0x81");
  });

  it("accepts each directory update once, and in order", async () => {
    const { mesh, directory } = await loadFixture(fixture);
    const signature = await signUpdate(mesh, directory, updateOf());
    await directory.changeRecords(CUSTOMER, 1, word(0), rootOf(1), "0x81", signature);
    await expect(directory.changeRecords(CUSTOMER, 1, word(0), rootOf(1), "0x81", signature))
      .to.be.revertedWithCustomError(directory, "WrongUpdate")
      .withArgs(1n, 2n);
    for (const version of [0n, 3n, 2n ** 32n - 1n]) {
      await expect(post(mesh, directory, second({ version })))
        .to.be.revertedWithCustomError(directory, "WrongUpdate")
        .withArgs(version, 2n);
    }
  });

  it("accepts only an update that the committee signed for this state, customer, directory and mesh", async () => {
    const { mesh, directory } = await loadFixture(fixture);
    await post(mesh, directory, updateOf());
    const signed = second();
    const refused = async (sent: ReturnType<typeof post>, what: string) =>
      expect(sent, what).to.be.revertedWithCustomError(directory, "InvalidSwarmSignature");
    await refused(post(mesh, directory, second({ root: rootOf(3) }), signed), "another root");
    await refused(post(mesh, directory, second({ records: "0x82" }), signed), "other records");
    await refused(post(mesh, directory, signed, second({ previousRoot: rootOf(9) })), "another previous root");
    const longer = `${prefixOf(rootOf(1))}${"02".repeat(9)}`;
    await refused(post(mesh, directory, second({ previousRoot: longer }), signed), "another end of the previous root");
    await expect(post(mesh, directory, second({ previousRoot: rootOf(9) })), "signed for another state")
      .to.be.revertedWithCustomError(directory, "WrongPreviousRoot")
      .withArgs(rootOf(9));
    await refused(post(mesh, directory, updateOf({ customer: word(5) }), updateOf()), "another customer");

    const other = await deployDirectory(mesh);
    const { customer, version, previousRoot, root, records } = signed;
    const elsewhere = await signUpdate(mesh, other, signed);
    await refused(
      directory.changeRecords(customer, version, previousRoot, root, records, elsewhere),
      "another directory",
    );
    const otherMesh = await openMesh(connection, 2n);
    const byOthers = await signUpdate(otherMesh, await deployDirectory(otherMesh), signed);
    await refused(directory.changeRecords(customer, version, previousRoot, root, records, byOthers), "another mesh");
    await post(mesh, directory, signed);
  });

  it("refuses a directory update with an empty root, or with empty or oversized records", async () => {
    const { mesh, directory } = await loadFixture(fixture);
    await expect(post(mesh, directory, updateOf({ root: word(0) }))).to.be.revertedWithCustomError(
      directory,
      "InvalidRoot",
    );
    for (const length of [0, 16_385]) {
      await expect(post(mesh, directory, updateOf({ records: new Uint8Array(length) })))
        .to.be.revertedWithCustomError(directory, "InvalidRecords")
        .withArgs(length);
    }
    await post(mesh, directory, updateOf({ records: new Uint8Array(16_384) }));
  });

  it("refuses directory updates before the mesh has a committee", async () => {
    const mesh = await deployMesh(connection);
    const directory = await deployDirectory(mesh);
    await expect(post(mesh, directory, updateOf())).to.revert(ethers);
    await submit(mesh, await genesisOf(mesh));
    await expect(post(mesh, directory, updateOf())).to.be.revertedWithCustomError(directory, "InvalidSwarmSignature");
    await mesh.ceremony.install(officeOf(mesh));
    await post(mesh, directory, updateOf());
  });

  it("updates the key directory within the gas ceiling, also for a new customer", async () => {
    const { mesh, directory } = await loadFixture(fixture);
    const records = `0x${"ab".repeat(300)}`;
    expect(await gasOf(post(mesh, directory, updateOf({ records })))).to.be.lessThan(UPDATE_CEILING);
    expect(await gasOf(post(mesh, directory, second({ records })))).to.be.lessThan(UPDATE_CEILING);
  });

  describe("a move to other contracts", () => {
    it("verifies directory updates under the new contracts' group keys after a move", async () => {
      const mesh = await use(await openMesh(connection));
      const directory = await deployDirectory(mesh);
      await post(mesh, directory, updateOf());
      const next = await move(mesh);
      await post(mesh, directory, second());
      // The next generation of keys exists only there.
      const secret = secretOf(99n);
      await install(next, officeOf(next, (await next.groupKeys.epoch()) + 1n, 2n, secret));
      const third = second({ version: 3n, previousRoot: rootOf(2), root: rootOf(3) });
      expect(GROUP_SECRET).not.to.deep.equal(secret);
      await expect(post(mesh, directory, third)).to.be.revertedWithCustomError(directory, "InvalidSwarmSignature");
    });

    it("verifies directory updates under the old contracts' keys until the successor takes over", async () => {
      const mesh = await use(await openMesh(connection));
      const directory = await deployDirectory(mesh);
      await prepare(mesh);
      await post(mesh, directory, updateOf());
    });
  });

  it("keeps a key directory of release 2 in use when the mesh moves to the newest contracts", async () => {
    const deploy = release2(connection);
    const mesh = await use(await openMesh(connection, 1n, { deploy }));
    const directory = await deploy("KeyDirectory", [mesh.anchor]);
    await post(mesh, directory, updateOf());
    await move(mesh);
    await post(mesh, directory, second());
    expect((await directory.directoryOf(CUSTOMER)).version).to.equal(2n);
  });

  it("adds a key directory to a mesh with contracts of the first release", async () => {
    const mesh = await openMesh(connection, BigInt(DAY), { deploy: release1(connection) });
    const directory = await deployDirectory(mesh);
    await post(mesh, directory, updateOf());
    expect((await directory.directoryOf(CUSTOMER)).version).to.equal(1n);
  });
});
