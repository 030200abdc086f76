import { readdirSync } from "node:fs";

import { expect } from "chai";
import { getAddress, getBytes, hexlify } from "ethers";

import { g2ForLedger } from "../../../src/base/crypto/points.js";
import type { TransactionSender } from "../../../src/ledger/sender.js";
import { ADMISSION } from "../../../src/operator/proposals/kinds/admission.js";
import { GRANT } from "../../../src/operator/proposals/kinds/grant.js";
import type { MeshLedger } from "../../../src/committee/client/ledger.js";
import { type AnyProposalKind, type Proposed, proposedDigest } from "../../../src/operator/proposals/proposal-kind.js";
import { PROPOSAL_KINDS, parseProposal } from "../../../src/operator/proposals/kinds.js";
import { CANCELLATION } from "../../../src/operator/proposals/kinds/cancellation.js";
import { REKEY, ceremonyToFollow } from "../../../src/operator/proposals/kinds/rekey.js";
import { RESIZE, nextDecision } from "../../../src/operator/proposals/kinds/resize.js";
import { SUCCESSOR } from "../../../src/operator/proposals/kinds/successor.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { decodeStatementRequest, encodeStatementRequest } from "../../../src/committee/core/api.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { FAR, GROUP_SECRET, type Mesh, connection, g2Struct, opened, word } from "../../contracts/mesh.js";
import { makeRoot } from "../../ca/core/fixtures.js";

const { loadFixture } = connection.networkHelpers;

/** Returns the swarm's signature, created with the complete group key. */
const signed = (proposed: Proposed) => g2Struct(g2ForLedger(blstBls.sign(GROUP_SECRET, proposedDigest(proposed))));

async function proposals(mesh: Mesh) {
  const place = { meshId: hexlify(mesh.meshId), chainId: 31337n, expiry: FAR };
  const [fleets, registry, anchor] = await Promise.all(
    [mesh.fleets, mesh.registry, mesh.anchor].map((contract) => contract.getAddress()),
  );
  const account = getAddress(mesh.stranger.address);
  return {
    grant: {
      ...place,
      fleets: fleets as string,
      registrar: account,
      scopes: ["grp:city"],
      indexes: 1_000n,
      candidates: 3n,
      salt: word(5),
    },
    admission: { ...place, registry: registry as string, account, operator: word(77) },
    successor: {
      ...place,
      anchor: anchor as string,
      nextChainId: 10n ** 17n,
      nextAnchor: account,
      nextMeshId: word(9),
    },
    rekey: { ...place, generations: account, generation: 2n },
    resize: { ...place, rotation: account, seats: 7n },
    cancellation: { meshId: place.meshId, chainId: place.chainId, recovery: account, number: 3n },
  };
}

const ROOT = hexlify(await makeRoot());

/** Returns a valid file of a kind: tries other values for the field that an error names, until there is no error. */
function fileOf(kind: AnyProposalKind): string {
  const name = kind.fileName.replace(".json", "");
  const fields: Record<string, unknown> = { kind: `swarmkeep-${name}/1` };
  const values: readonly unknown[] = [
    word(7),
    `0x${"11".repeat(20)}`,
    7,
    ["grp:city"],
    [7],
    ["7"],
    "superseded",
    [{ scopes: ["grp:city"], indexes: 7, candidates: 0, expiry: 7, salt: word(7), fleetIds: [7] }],
    1,
    ROOT,
  ];
  for (;;) {
    const text = JSON.stringify(fields);
    try {
      kind.parse(text);
      return text;
    } catch (error) {
      const { field } = (error as SwarmkeepError).details as { field: string };
      const next = values.indexOf(fields[field]) + 1;
      expect(next, `${name} accepts none of the values for ${field}: add one`).to.be.below(values.length);
      fields[field] = values[next];
    }
  }
}

describe("proposals to the committee", () => {
  it("lists every kind that a file of the folder exports", async () => {
    const folder = new URL("../../../src/operator/proposals/kinds/", import.meta.url);
    const modules = await Promise.all(readdirSync(folder).map((name) => import(new URL(name, folder).href)));
    expect(modules.flatMap(Object.values).filter((value) => value.proposed)).to.have.members([...PROPOSAL_KINDS]);
  });

  for (const kind of PROPOSAL_KINDS) {
    it(`round-trips a proposal of ${kind.command.name} as a file and as a request to validators`, () => {
      const file = fileOf(kind);
      const proposal = kind.parse(file);
      expect(kind.parse(kind.format(proposal))).to.deep.equal(proposal);
      const { request, description } = parseProposal(file);
      expect(decodeStatementRequest(encodeStatementRequest(request))).to.deep.equal(request);
      expect(description).to.contain("0x");
    });
  }

  it("round-trips proposal files with and without the ledger state that they are bound to", async () => {
    const { grant, admission, successor, rekey, resize, cancellation } = await proposals(await loadFixture(opened));
    expect(RESIZE.parse(RESIZE.format(resize))).to.deep.equal(resize);
    // Proposals for contracts of release 2 depend on the state for which they are made.
    const [numbered, bound] = [
      { ...resize, decision: 3n },
      { ...rekey, ceremony: 9n },
    ];
    expect(RESIZE.parse(RESIZE.format(numbered))).to.deep.equal(numbered);
    expect(REKEY.parse(REKEY.format(bound))).to.deep.equal(bound);
    expect(parseProposal(RESIZE.format(numbered)).request.values).to.have.property("decision", 3n);
    expect(parseProposal(REKEY.format(bound)).request.values).to.have.property("ceremony", 9n);
    expect(CANCELLATION.parse(CANCELLATION.format(cancellation))).to.deep.equal(cancellation);
    expect(REKEY.parse(REKEY.format(rekey))).to.deep.equal(rekey);
    expect(GRANT.parse(GRANT.format(grant))).to.deep.equal(grant);
    expect(ADMISSION.parse(ADMISSION.format(admission))).to.deep.equal(admission);
    expect(SUCCESSOR.parse(SUCCESSOR.format(successor))).to.deep.equal(successor);
  });

  it("tells the approver of a grant how much its registrar can add to the shared CRL", async () => {
    const { grant } = await proposals(await loadFixture(opened));
    const shown = (indexes: bigint): string => GRANT.proposed({ ...grant, indexes }).description;
    expect(shown(1_000n)).to.include("up to 256000 entries (13.4 MB)");
    expect(shown(100_000n)).to.include("up to 1000000 entries (52 MB)");
  });

  it("computes proposal digests whose signatures the contracts accept", async () => {
    const mesh = await loadFixture(opened);
    const { grant, admission, successor, rekey, resize, cancellation } = await proposals(mesh);
    const files = [
      GRANT.format(grant),
      ADMISSION.format(admission),
      SUCCESSOR.format(successor),
      REKEY.format(rekey),
      RESIZE.format(resize),
      REKEY.format({ ...rekey, ceremony: 9n }),
      RESIZE.format({ ...resize, decision: 3n }),
      CANCELLATION.format(cancellation),
    ];
    for (const file of files) {
      const { request } = parseProposal(file);
      expect(decodeStatementRequest(encodeStatementRequest(request))).to.deep.equal(request);
    }
    const { registrar, scopes, indexes, candidates, expiry, salt } = grant;
    await expect(
      mesh.fleets.giveGrant({ registrar, scopes, indexes, candidates, expiry, salt }, signed(GRANT.proposed(grant))),
    ).to.emit(mesh.fleets, "GrantGiven");
    const { account, operator } = admission;
    await expect(mesh.registry.admit(account, operator, expiry, signed(ADMISSION.proposed(admission))))
      .to.emit(mesh.registry, "ValidatorAdmitted")
      .withArgs(account, operator);
    const { nextChainId: chainId, nextAnchor: anchor, nextMeshId: meshId } = successor;
    const next = { chainId, anchor, meshId, expiry };
    await expect(mesh.anchor.nameSuccessor(next, signed(SUCCESSOR.proposed(successor)))).to.emit(
      mesh.anchor,
      "SuccessorNamed",
    );
  });

  it("describes what approving a proposal will do", async () => {
    const { admission, successor, resize } = await proposals(await loadFixture(opened));
    expect(parseProposal(RESIZE.format(resize)).description)
      .to.contain("7 members")
      .and.to.contain("5 are needed for a signature");
    for (const value of [admission.account, admission.operator, admission.registry, "2128-06-11T08:53:20Z"]) {
      expect(parseProposal(ADMISSION.format(admission)).description).to.contain(value);
    }
    for (const value of [
      successor.nextMeshId,
      successor.nextAnchor,
      "100000000000000000",
      "only until the mesh has moved",
    ]) {
      expect(parseProposal(SUCCESSOR.format(successor)).description).to.contain(value);
    }
  });

  it("refuses a proposal that was made for another state of the ledger", async () => {
    const mesh = await loadFixture(opened);
    const { rekey, resize } = await proposals(mesh);
    const ledger = { contracts: mesh, release: () => Promise.resolve(2) } as unknown as MeshLedger;
    const [ceremony, decision] = [await ceremonyToFollow(ledger), await nextDecision(ledger)];
    if (ceremony === undefined || decision === undefined) throw new Error("release 2 binds both");
    const [validators, sender] = [[] as unknown as Validators, {} as TransactionSender];
    for (const submitted of [
      REKEY.submit(ledger, validators, sender, { ...rekey, ceremony: ceremony + 1n }),
      RESIZE.submit(ledger, validators, sender, { ...resize, decision: decision + 1n }),
    ]) {
      const error: unknown = await submitted.catch((thrown: unknown) => thrown);
      expect(error).to.be.instanceOf(SwarmkeepError).with.property("code", "proposal-outdated");
    }
  });

  it("names the invalid field of a proposal file", async () => {
    const { admission, successor, resize } = await proposals(await loadFixture(opened));
    const changed = (file: string, change: object): string => JSON.stringify({ ...JSON.parse(file), ...change });
    for (const [file, field, value] of [
      [ADMISSION.format(admission), "kind", "swarmkeep-admission/2"],
      [ADMISSION.format(admission), "kind", undefined],
      [ADMISSION.format(admission), "meshId", "0x12"],
      [ADMISSION.format(admission), "chainId", -1],
      [ADMISSION.format(admission), "account", "0x5fbdb2315678afecb367f032d93F642f64180aa3"],
      [ADMISSION.format(admission), "operator", word(7).slice(0, -1)],
      [ADMISSION.format(admission), "expiry", 0],
      [ADMISSION.format(admission), "expiry", 2 ** 48],
      [RESIZE.format(resize), "seats", 3],
      [RESIZE.format(resize), "seats", 33],
      [SUCCESSOR.format(successor), "nextChainId", "0"],
      [SUCCESSOR.format(successor), "nextMeshId", null],
      [SUCCESSOR.format(successor), "nextAnchor", hexlify(getBytes(word(1)))],
    ] as const) {
      expect(() => parseProposal(changed(file, { [field]: value })))
        .to.throw(SwarmkeepError, field)
        .with.property("code", "bad-statement");
    }
    for (const file of ["", "[]", "null", "{"]) {
      expect(() => parseProposal(file))
        .to.throw(SwarmkeepError)
        .with.property("code", "bad-statement");
    }
  });
});
