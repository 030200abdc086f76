/** True and false successors, as operators, commands and validators see them. */
import { expect } from "chai";
import { type Addressable, concat } from "ethers";

import { placesOf } from "../../../../src/base/ledger/places.js";
import { provenPlaces } from "../../../../src/base/ledger/proven-places.js";
import { addressesAt } from "../../../../src/base/ledger/contracts.js";
import { LedgerSource } from "../../../../src/base/ledger/source.js";
import type { SwarmkeepError } from "../../../../src/base/runtime/errors.js";
import { formatMeshFile, parseMeshFile } from "../../../../src/base/runtime/mesh-file.js";
import {
  abandonedPlace,
  expectNoFalseSuccessor,
  expectSettled,
  withLedger,
} from "../../../../src/committee/client/ledger.js";
import { NO_SUCCESSOR, SUCCESSOR } from "../../../../src/committee/client/proposals/kinds/successor.js";
import { claimMove, impostorOf, lookAlikeOf, store, withForgedList } from "../../../contracts/false-successors.js";
import { DAY, FAR, type Mesh, SCOPES, officeOf, secretOf, word } from "../../../contracts/mesh.js";
import {
  adoptAll,
  begin,
  deploySuccessor,
  move,
  nameSuccessor,
  register,
  renewNaming,
} from "../../../contracts/move-fixture.js";
import { type Deployer, newest, release1, release2, release3 } from "../../../contracts/releases.js";
import { POLICY } from "../../../contracts/shard-map-fixture.js";
import { endpointOf } from "../support/chain.js";
import { type MovingMesh, movingMesh } from "../support/moving-mesh.js";
import { Proxy } from "../support/proxy.js";

let moving: MovingMesh;
let from: Mesh;
let next: Mesh;
let proxy: Proxy;

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => "none",
    (error: SwarmkeepError) => error.code,
  );
const registrarsGet = () => codeOf(withLedger(moving.file, async (ledger) => expectSettled(ledger)));
const replaceKeys = () => from.ceremony.install(officeOf(from, 2n, 2n, secretOf(8n)));
const dropLogs = () => (proxy.lie = ({ method }, result) => (method === "eth_getLogs" ? [] : result));

/** Returns the places that a validator finds at its start, which have to be those of a command. */
async function places(more: { confirmedAnchors?: readonly string[] } = {}, others: readonly string[] = []) {
  const endpoint = endpointOf(proxy.url);
  const endpoints = [endpoint, ...others.map((url) => endpointOf(url))];
  const source = new LedgerSource({ endpoints, ownNode: true, finalityBlocks: 0 });
  try {
    const first = { addresses: await addressesAt(moving.file.anchor, endpoint.provider), move: undefined };
    const proven = await provenPlaces([first], { ...from, ...more }, source, await source.finalised());
    const read = await placesOf(moving.file.anchor, (endpoints.at(-1) ?? endpoint).provider, more.confirmedAnchors);
    expect([read.all, read.next]).to.deep.equal([proven.all, proven.next]);
    return proven;
  } finally {
    source.close();
  }
}

/** Returns what `validator approve --mesh` shows, or its error. */
async function shown({ anchor: named }: { anchor: Addressable }, change = {}): Promise<string> {
  const { meshId, chainId } = from;
  const terms = { nextChainId: chainId, nextAnchor: await named.getAddress(), nextMeshId: meshId, expiry: FAR };
  const proposal = { meshId, chainId, anchor: moving.file.anchor, ...terms, ...change };
  return SUCCESSOR.changes(proposal, moving.file).then(
    String,
    ({ code, message }: SwarmkeepError) => `${code}: ${message}`,
  );
}

async function expectRefused(named: { anchor: Addressable }, reason: string): Promise<void> {
  expect(await shown(named))
    .to.match(/^wrong-successor/)
    .and.contain(reason);
  const found = await places();
  expect([found.all.length, found.next?.addresses]).to.deep.equal([1, undefined]);
  expect(found.next?.obstacle?.reason).to.contain(reason);
  expect(await registrarsGet()).to.equal("none");
}

async function complete(): Promise<void> {
  await adoptAll(from, next);
  for (const i of [0, 1, 2]) await register(next, i);
  await next.groupKeys.takeOver();
}

/** Defines a suite for a mesh that has named a genuine successor, with the tests that hold for all releases. */
function describeMove(releases: string, former: Deployer, successor: Deployer, more: () => void): void {
  describe(`a successor, with releases ${releases},`, () => {
    before(async () => {
      moving = await movingMesh(former, successor);
      ({ from, next } = moving);
      proxy = await new Proxy(moving.file.rpc[0] as string).start();
    });
    beforeEach(async () => {
      await moving.reset();
      proxy.lie = (_, result) => result;
    });
    after(async () => {
      await proxy.stop();
      await moving.close();
    });

    it("is approved and followed for good if it is genuine", async () => {
      expect(await shown(next))
        .to.contain(`of release ${releases}`)
        .and.contain("parameters   unchanged");
      await complete();
      await replaceKeys();
      await from.on.networkHelpers.time.increase(365n * DAY);
      expect((await places()).current.addresses.anchor).to.equal(next.anchor.target);
    });

    it("stops blocking registrars if nobody completes the move", async () => {
      expect(await registrarsGet()).to.equal("mesh-moving");
      await from.on.networkHelpers.time.increase(31n * DAY);
      expect(await registrarsGet()).to.equal("none");
    });

    more();
  });
}

function refusesLookAlikes(deployer: Deployer): void {
  it("is refused if it is a stranger's contract that is filled a year after the keys were replaced", async () => {
    const impostor = await impostorOf(from);
    await nameSuccessor(from, impostor);
    await replaceKeys();
    await from.on.networkHelpers.time.increase(365n * DAY);
    await impostor.fill();
    await claimMove(from, impostor.anchor);
    await expectRefused(impostor, "neither the code of a trust anchor nor the root CA's signature");
    expect(await codeOf(withLedger(moving.file, expectNoFalseSuccessor))).to.equal("false-successor");
  });

  it("is refused with genuine code and forged storage", async () => {
    const copy = await lookAlikeOf(from, next, deployer);
    await nameSuccessor(from, copy);
    await claimMove(from, copy.groupKeys);
    await expectRefused(copy, "the root CA has not signed");
  });

  it("is refused with other parameters than the root CA has signed", async () => {
    await store(from, next.anchor, 9n, 1n);
    await expectRefused(next, "the root CA has not signed");
  });
}

describeMove("1 -> 2", release1, release2, () => {
  it("needs no history once the mesh has moved on to contracts that keep the root CA's signature", async () => {
    await complete();
    await move(await move(next, { deploy: release3(from.on) }));
    dropLogs();
    expect((await places()).all).to.have.length(4);
  });
});

describeMove("2 -> 3", release2, release3, () => {
  refusesLookAlikes(release3);

  it("stops a reader whose nodes all lack the signature, unless its mesh file decides", async () => {
    await complete();
    dropLogs();
    expect(await codeOf(places())).to.equal("move-unproven");
    expect((await places({}, moving.file.rpc)).all).to.have.length(2);
    expect((await places({ confirmedAnchors: [] })).all).to.have.length(1);
    const text = formatMeshFile({ ...moving.file, rpc: [proxy.url], confirmedAnchors: [next.anchor.target as string] });
    expect(await withLedger(parseMeshFile(text, "mesh.json"), async (ledger) => ledger.release())).to.equal(3);
  });
});

describeMove("1 -> 4", release1, newest, () => {
  it("continues after a re-key only by a statement of the new keys", async () => {
    await replaceKeys();
    expect((await places()).next?.obstacle?.kind).to.equal("ended");
    await expect(renewNaming(from, next)).to.be.revertedWithCustomError(next.anchor, "InvalidSwarmSignature");
    expect(await shown(next)).to.contain("of release 1 -> 4");
    await renewNaming(from, next, secretOf(8n));
    await expect(renewNaming(from, next, secretOf(8n))).to.be.revertedWithCustomError(next.anchor, "StatementUsed");
    expect((await places()).next?.isUnderWay).to.equal(true);
    await complete();
  });
});

describeMove("3 -> 4", release3, newest, () => {
  refusesLookAlikes(newest);

  it("is refused if the root CA has signed a false contract beside a genuine anchor", async () => {
    const other = await deploySuccessor(from, { isGenuine: false });
    await begin(other);
    await nameSuccessor(from, other);
    await expectRefused(other, "its contract ceremony");
  });

  it("is refused if it is a proxy of genuine contracts", async () => {
    const impostor = await impostorOf(from);
    await impostor.fill();
    // ERC-1167.
    const code = concat(["0x363d3d373d3d3d363d73", next.anchor.target as string, "0x5af43d82803e903d91602b57fd5bf3"]);
    await from.on.networkHelpers.setCode(impostor.anchor.target as string, code);
    await nameSuccessor(from, impostor);
    await expectRefused(impostor, "neither the code");
  });

  it("is not approved with another constructor, another predecessor, or an older release", async () => {
    for (const [former, deployer, reason] of [
      [from, withForgedList, "was not created by the constructor"],
      [next, newest, "was not deployed to follow"],
      [from, release2, "is older than"],
    ] as const) {
      const other = await deploySuccessor(former, { deploy: deployer(from.on) });
      await begin(other);
      expect(await shown(other))
        .to.match(/^wrong-successor/)
        .and.contain(reason);
    }
  });

  it("is shown with its differences from the values in force", async () => {
    const other = await deploySuccessor(from);
    await begin(other, { minimumStake: 5n });
    const resize = { seats: 5n, decision: 1n, expiry: FAR };
    await from.rotation.resize(5, FAR, await from.swarmSign(from.rotation, "CommitteeResize", resize));
    expect(await shown(other))
      .to.contain("committeeSize 5 -> 4")
      .and.contain(`minimumStake ${10n ** 18n} -> 5`);
  });

  it("ends with the generation that named it", async () => {
    await replaceKeys();
    await expectRefused(next, "group keys that are not in office");
  });

  it("stops a program that does not know its code, once it has taken over", async () => {
    const address = next.anchor.target as string;
    await from.on.networkHelpers.setCode(address, `${await from.on.ethers.provider.getCode(address)}00`);
    await from.on.networkHelpers.mine();
    expect(await shown(next)).to.match(/^unknown-release/);
    expect((await places()).next).to.include({ addresses: undefined, isUnderWay: true });
    await complete();
    expect(await codeOf(places())).to.equal("unknown-release");
  });

  it("is checked again after an answer that cannot be read", async () => {
    const release = word(3);
    proxy.lie = ({ method }, result) => (method === "eth_call" && result === release ? "0x" : result);
    expect(await codeOf(places())).to.equal("rpc");
  });

  it("is not decided by one of two endpoints", async () => {
    proxy.lie = ({ method }, result) => (method === "eth_getCode" ? "0x00" : result);
    expect(await codeOf(places({}, moving.file.rpc))).to.equal("endpoints-disagree");
  });

  it("can be withdrawn, which frees fleets and stakes, and is not approved again with its copies", async () => {
    await adoptAll(from, next);
    await register(next, 0);
    const abandoned = () =>
      codeOf(withLedger(moving.file, (ledger) => abandonedPlace(ledger, next.anchor.target as string)));
    expect(await abandoned()).to.equal("not-abandoned");
    expect(await shown(next, NO_SUCCESSOR)).to.contain("-> none");
    const nobody = { anchor: from.anchor.attach(NO_SUCCESSOR.nextAnchor) };
    await nameSuccessor({ ...from, meshId: NO_SUCCESSOR.nextMeshId }, nobody);

    expect([await registrarsGet(), await abandoned()]).to.deep.equal(["none", "none"]);
    await from.fleets.connect(from.registrar).takeFleet(1, 1, SCOPES, POLICY);
    expect(await shown(next)).to.contain("copies of a move that was given up");
    await next.registry.exit();
    await from.on.networkHelpers.time.increase(2n * DAY);
    await expect(next.registry.withdraw()).to.changeEtherBalance(from.on.ethers, next.registry, -(10n ** 18n));
  });
});
