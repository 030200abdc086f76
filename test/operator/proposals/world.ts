import { getBytes } from "ethers";
import { network } from "hardhat";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { grantsAndFleets } from "../../../src/fleet/grants.js";
import { type MeshLedger, withSender } from "../../../src/committee/client/ledger.js";
import type { ProposalDomain } from "../../../src/operator/proposals/proposal-fields.js";
import type { AnyProposalKind } from "../../../src/operator/proposals/proposal-kind.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { decodeStatementRequest, encodePartialAnswer } from "../../../src/committee/core/api.js";
import { meshContext } from "../../../src/committee/node/mesh-context.js";
import { governedDigest } from "../../../src/committee/node/signing/proposals.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { GROUP_SECRET, type Mesh, openMesh } from "../../contracts/mesh.js";
import { use } from "../../contracts/move-fixture.js";
import { type Deployer } from "../../contracts/releases.js";
import { openLedger, walletOf } from "../../committee/client/mesh-ledger.js";

/** The mesh of `use` behind an endpoint, with one member that has the whole group key. */
export class World {
  mesh!: Mesh;
  ledger!: MeshLedger;
  /** Requests that the member still answers. */
  answers = Infinity;
  #served!: Served;

  async open(deployer: Deployer): Promise<void> {
    const on = await network.create();
    await this.serve(await use(await openMesh(on, 1n, { deploy: deployer(on) })));
  }

  async serve(mesh: Mesh): Promise<void> {
    this.mesh = mesh;
    this.#served = await serve(mesh.on.provider);
    await this.reopen();
  }

  async reopen(): Promise<void> {
    this.ledger?.close();
    this.ledger = await openLedger(this.mesh, [this.#served.url]);
  }

  async close(): Promise<void> {
    this.ledger.close();
    await this.#served.close();
  }

  /** Returns a proposal as its file has it. @param member content of --member */
  async propose(kind: AnyProposalKind, options: object, member?: object): Promise<ProposalDomain> {
    const given = { lifetime: "7d", reason: "keyCompromise", ...(member && { member: "member.json" }), ...options };
    return kind.parse(kind.format(await kind.propose(this.ledger, given, async () => JSON.stringify(member))));
  }

  validators(): Validators {
    const { mesh, places } = this.ledger;
    const context = meshContext(getBytes(mesh.meshId), mesh.chainId, places.first.addresses, places);
    const request = async ({ body }: { body: Uint8Array }) => {
      if (this.answers-- <= 0) throw new Error("the member is away");
      const partial = blstBls.sign(GROUP_SECRET, governedDigest(context, decodeStatementRequest(body)));
      return { body: encodePartialAnswer({ seat: 1, partial, evidence: new Uint8Array(64) }) };
    };
    const key = blstBls.publicKey(GROUP_SECRET);
    return {
      trust: { keys: { bls: key } },
      quorum: { n: 1, f: 0, t: 1 },
      members: [{ seat: 1, blsKey: key, endpoint: "127.0.0.1:1" }],
      client: () => ({ request }),
    } as unknown as Validators;
  }

  submit(kind: AnyProposalKind, proposal: ProposalDomain): Promise<unknown> {
    return withSender(this.ledger.endpoint, walletOf(7), (sender) =>
      kind.submit(this.ledger, this.validators(), sender, proposal),
    );
  }

  async decide(kind: AnyProposalKind, options: object, member?: object): Promise<void> {
    await this.submit(kind, await this.propose(kind, options, member));
  }

  /** Returns grant and registrar of each fleet, by the events. */
  async fleets(): Promise<unknown[]> {
    return [...(await grantsAndFleets(this.ledger)).fleets.values()].map(({ grantId, registrar }) => [
      grantId,
      registrar,
    ]);
  }
}
