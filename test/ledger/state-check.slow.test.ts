/** Which fields of the projection the check at a start proves, on real contracts of each release. */
import { expect } from "chai";
import { getBytes, keccak256 } from "ethers";
import { network } from "hardhat";

import { History } from "../../src/ledger/history.js";
import type { Member } from "../../src/ledger/members.js";
import { placesOf } from "../../src/ledger/places.js";
import { Projection, type SavedProjection } from "../../src/ledger/projection.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { stateDifference } from "../../src/ledger/state-check.js";
import { decodeLedgerState, ledgerStatePieces } from "../../src/ledger/state-codec.js";
import { readState } from "../../src/ledger/state-follower.js";
import { GENERATIONS_SLOTS } from "../../src/ledger/storage-layout.js";
import {
  FAR,
  GROUP_SECRET,
  type Mesh,
  PARAMETERS,
  ROOT_SECRET,
  blsSign,
  deployMesh,
  genesisOf,
  officeOf,
  rootPoint,
  rootSign,
  secretOf,
  submit,
  word,
} from "../contracts/mesh.js";
import { install, move, removeValidator, reportTwoHeads, use } from "../contracts/move-fixture.js";
import { ALL_RELEASES, type Deployer, newest, release3 } from "../contracts/releases.js";
import { IS_LONG_RUN } from "../long-run.js";
import { endpointOf } from "./support/chain.js";
import { serve } from "./support/serve.js";

type Forgery = (state: SavedProjection) => unknown;

const OTHER = `0x${"ab".repeat(20)}`;
const set = (target: unknown, change: object): unknown => Object.assign(target as object, change);
const candidates = ({ registries }: SavedProjection) => registries.latest ?? expect.fail("no registry");
const member = (state: SavedProjection): Member => [...candidates(state).values()][5]?.latest as Member;
const office = ({ offices }: SavedProjection) => offices.takeovers.at(-1)?.office;
const lastOfFirst = ({ bitmap }: SavedProjection) => bitmap.words[0]?.[1].at(-1);

/** Changes that the check has to find, by field. */
const PROVEN: Partial<Record<keyof SavedProjection, Record<string, Forgery>>> = {
  genesis: Object.fromEntries(
    Object.keys(PARAMETERS).map((name): [string, Forgery] => [
      name,
      ({ genesis }) => set(genesis?.parameters, { [name]: BigInt(PARAMETERS[name as keyof typeof PARAMETERS]) + 1n }),
    ]),
  ),
  certifications: {
    "the newest is hidden": ({ certifications }) => certifications.set(1n, ["0x01"]),
    "all are hidden": ({ certifications }) => certifications.clear(),
    "one is added": ({ certifications }) => certifications.set(1n, ["0x01", "0x02", "0x03"]),
    "a generation is added": ({ certifications }) => certifications.set(2n, ["0x01"]),
  },
  rootChanges: {
    "a replacement is hidden": (state) => set(state, { rootChanges: [] }),
    "a replacement is added": (state) => set(state, { rootChanges: [state.rootChanges, state.rootChanges].flat() }),
    certificate: ({ rootChanges }) => set(rootChanges?.[0], { certificate: "0x04" }),
    // Readers skip a replacement whose signature is invalid.
    isSpare: ({ rootChanges }) => set(rootChanges?.[0], { isSpare: true }),
    r: ({ rootChanges }) => set(rootChanges?.[0], { r: word(1) }),
    s: ({ rootChanges }) => set(rootChanges?.[0], { s: word(1) }),
  },
  offices: {
    edKey: (state) => set(office(state), { edKey: word(1) }),
    blsKey: (state) => set(office(state)?.blsKey, { xLo: 1n }),
    verificationRoot: (state) => set(office(state), { verificationRoot: word(1) }),
    "a seat": (state) => set(office(state), { committee: office(state)?.committee.with(3, OTHER) }),
    "a seat is hidden": (state) => set(office(state), { committee: office(state)?.committee.slice(0, 3) }),
  },
  disabledKeys: { "the keys are disabled": (state) => set(state, { disabledKeys: 1n }) },
  dissolution: {
    "the mesh is dissolved": (state) => set(state, { dissolution: { beneficiary: OTHER, blockNumber: 1 } }),
  },
  generations: {
    "the keys in office": ({ generations }) => generations.set(1n, { ...generations.get(1n)!, edKey: word(1) }),
    "the keys in office are hidden": ({ generations }) => generations.clear(),
  },
  registries: {
    "a candidate is hidden": (state) => candidates(state).delete([...candidates(state).keys()].at(-1) ?? ""),
    "a candidate is added": (state) =>
      candidates(state).set(OTHER, new History([{ block: 1, value: { ...member(state), account: OTHER } }])),
    account: (state) => set(member(state), { account: OTHER }),
    state: (state) => set(member(state), { state: "exiting" }),
    operator: (state) => set(member(state), { operator: word(77) }),
    stake: (state) => set(member(state), { stake: 1n }),
    jailedUntil: (state) => set(member(state), { jailedUntil: 1n }),
    tlsPin: (state) => set(member(state).contact, { tlsPin: word(1) }),
    blsKey: (state) => set(member(state).contact?.blsKey, { xLo: 1n }),
  },
  recoveries: {
    "the newest is hidden": ({ recoveries }) => recoveries.clear(),
    "a later one is added": ({ recoveries }) => recoveries.add(8n),
  },
  grants: { registrar: ({ grants }) => set(grants.get(1n), { registrar: OTHER }) },
  fleets: { "a fleet is hidden": ({ fleets }) => fleets.delete(2n) },
  nextIndex: { "the number of devices": ({ nextIndex }) => set(nextIndex.versions.at(-1), { value: 1n }) },
  bitmap: { "a revocation is hidden": (state) => set(lastOfFirst(state), { 1: 0n }) },
};

/** Proven only in a mesh with an attestation log: see state-follower.slow.test.ts. */
const PROVEN_WITH_LOG: readonly (keyof SavedProjection)[] = ["attestation"];

/** Fields, or their remaining parts, that the check does not prove, and why. docs/protocol/ledger.md lists them too. */
const UNPROVEN: Partial<Record<keyof SavedProjection, string>> = {
  genesis: "its block is not stored; the mesh id is compared with the mesh file",
  successor: "readers prove a move from storage, without this event",
  successorNamedIn: "the block is not stored; it only selects the logs that members read for a move",
  certifications: "only the newest of a generation is stored, and contracts that the mesh has left accept further ones",
  rootChanges: "renewals and the end of an overlap are not stored; a renewal changes no key",
  registrarSince: "the times of transfers are not stored; they only void messages of the proven registrar",
  formerFleets: "they fill fleets after a move, which are proven, and give CRLs the policies of uncopied batches",
  ceremonies: "the contract verifies each step, and the keys that result are proven",
  slashes: "they are only reported; stakes and jail terms are proven",
  latestHead: "it only decides whether to post a head or to rotate, which the contracts check",
  latestCheckpoint: "it only decides whether to post a checkpoint, which the contract checks",
  recoveries: "only the newest of the current contracts is stored",
  successions: "each is signed by the previous group keys, which verifiers check",
  generations: "earlier keys are not stored; they govern nothing",
  registries: "a validator chooses its endpoint and scope itself; earlier states are not stored",
  offices: "earlier committees are not stored",
  bitmap: "times and reasons of revocations are not stored",
  missingWords: "no contract stores when a bit was set, and retired keys and registrars can change the former list",
  measurement: "the contracts compute quality and reputation themselves, also from the scores that a move has copied",
  rewards: "the contract computes and pays rewards itself",
  rotation: "the contract makes the draw itself, and the committee that results is proven",
  attestation: "earlier requirements are not stored; the contract itself excludes unattested validators from the draw",
  parts: "a shard map is proven before each signature, and appraisal policies are compared with their proven digests",
};

type Optional = { [K in keyof SavedProjection]-?: undefined extends SavedProjection[K] ? K : never };

/** Fields that a snapshot may lack. The compiler checks that the list is complete. */
const OPTIONAL: Record<Optional[keyof SavedProjection], true> = {
  genesis: true,
  successor: true,
  successorNamedIn: true,
  latestHead: true,
  latestCheckpoint: true,
  rootChanges: true,
  disabledKeys: true,
  dissolution: true,
  missingWords: true,
  registrarSince: true,
};

describe("the check of the ledger's state at a start", function () {
  this.timeout(120_000);
  const ends: (() => unknown)[] = [];
  after(async () => {
    for (const end of ends) await end();
  });

  async function certify({ anchor, digest }: Mesh, certificate: string): Promise<void> {
    const values = { generation: 1, certificateHash: getBytes(keccak256(certificate)) };
    const signature = rootSign(ROOT_SECRET, await digest(anchor, "KeyCertification", values));
    await anchor.certifyKeys(1, certificate, ...signature);
  }

  async function replaceRoot({ anchor, digest }: Mesh): Promise<void> {
    const [next, certificateHash] = [secretOf(0x2222n), getBytes(keccak256("0x03"))];
    const [x, y] = rootPoint(next);
    const values = { number: 1, x: getBytes(x), y: getBytes(y), certificateHash, isSpare: 0 };
    const [r, s] = rootSign(ROOT_SECRET, await digest(anchor, "RootSuccession", values));
    const request = await digest(anchor, "RootReplacement", { ...values, overlapUntil: 0, expiry: FAR });
    const link = { x, y, certificateHash, isSpare: false, r, s };
    await anchor.replaceRoot(link, "0x03", 0, FAR, ...rootSign(next, request), blsSign(GROUP_SECRET, request));
  }

  async function usedMesh(deployer: Deployer): Promise<Mesh> {
    const connection = await network.create();
    const mesh = await deployMesh(connection, 1n, { deploy: deployer(connection), isGenuine: true });
    await submit(mesh, await genesisOf(mesh));
    await install(mesh, officeOf(mesh));
    await use(mesh);
    for (const certificate of ["0x01", "0x02"]) await certify(mesh, certificate);
    return mesh;
  }

  /** Reads the mesh, which fails if the true state is refused. */
  async function read(mesh: Mesh) {
    const served = await serve(mesh.on.provider);
    const source = new LedgerSource({ endpoints: [endpointOf(served.url)], ownNode: true, finalityBlocks: 0 });
    ends.push(() => source.close(), served.close);
    const places = await placesOf(await mesh.anchor.getAddress(), source.endpoint.provider);
    const [projection, file] = [new Projection(), { ...mesh, meshId: getBytes(mesh.meshId), deployedBlock: 1 }];
    await readState({ source, places, projection, mesh: file, servers: () => Promise.resolve([]) });
    return {
      projection,
      places,
      /** Returns the difference that the check finds after a change of the state. */
      async differenceAfter(forge: Forgery): Promise<string | undefined> {
        const state = decodeLedgerState(Buffer.concat([...ledgerStatePieces(projection.save())])) as SavedProjection;
        forge(state);
        const forged = new Projection();
        forged.restore(state);
        const check = { projection: forged, source, places, attestationLog: undefined };
        return stateDifference(check, await source.finalised());
      },
    };
  }

  it("proves each field of the projection, unless a reason is given", async () => {
    const mesh = await usedMesh(newest);
    await replaceRoot(mesh);
    await removeValidator(mesh, mesh.members[4]?.address ?? "");
    await reportTwoHeads(mesh, 3, 1n);
    const { projection, places, differenceAfter } = await read(mesh);
    // Recovery.medium.test.ts compares this word with the contract after a real recovery.
    await mesh.on.networkHelpers.setStorageAt(
      places.current.addresses.generations,
      GENERATIONS_SLOTS.recovery,
      7n << 8n,
    );
    await mesh.on.networkHelpers.mine();
    projection.recoveries.add(7n);

    const declared = new Set([...Object.keys(PROVEN), ...PROVEN_WITH_LOG, ...Object.keys(UNPROVEN)]);
    expect([...declared]).to.have.members(Object.keys({ ...projection.save(), ...OPTIONAL }));
    expect(await differenceAfter(() => undefined)).to.equal(undefined);
    const accepted: string[] = [];
    for (const [field, forgeries] of Object.entries(PROVEN)) {
      for (const [name, forge] of Object.entries(forgeries)) {
        if ((await differenceAfter(forge)) === undefined) accepted.push(`${field}: ${name}`);
      }
    }
    expect(accepted).to.deep.equal([]);
  });

  for (const [release, deployer] of ALL_RELEASES.slice(0, IS_LONG_RUN ? -1 : 1)) {
    it(`finds a hidden cross-certificate and a false TLS key at contracts of release ${release}`, async () => {
      const { differenceAfter } = await read(await usedMesh(deployer));
      expect(await differenceAfter(PROVEN.certifications!["the newest is hidden"]!)).to.contain("generation 1");
      expect(await differenceAfter(PROVEN.registries!["tlsPin"]!)).to.contain("the validator 0x");
    });
  }

  it("accepts a mesh whose former contracts got another cross-certificate, and proves those after the move", async () => {
    const first = await usedMesh(release3);
    const next = await move(first);
    await certify(first, "0x05");
    expect((await read(first)).projection.certificates.get(1n)).to.equal("0x02");
    await certify(next, "0x06");
    const { differenceAfter } = await read(first);
    expect(await differenceAfter(({ certifications }) => certifications.set(1n, ["0x02"]))).to.contain("generation 1");
  });
});
