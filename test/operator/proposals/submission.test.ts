import { expect } from "chai";
import { getAddress, hexlify } from "ethers";
import { network } from "hardhat";

import { type MeshLedger, withSender } from "../../../src/committee/client/ledger.js";
import { GRANT } from "../../../src/operator/proposals/kinds/grant.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { decodeStatementRequest, encodePartialAnswer } from "../../../src/committee/core/api.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { statementDigest, acceptingContract } from "../../../src/base/statements/eip712.js";
import { FAR, GROUP_SECRET, SCOPES, openMesh, word } from "../../contracts/mesh.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { openLedger, walletOf } from "../../committee/client/mesh-ledger.js";

describe("an approved proposal", () => {
  let ledger: MeshLedger;
  let served: Served;

  before(async () => {
    const mesh = await openMesh(await network.create());
    served = await serve(mesh.on.provider);
    ledger = await openLedger(mesh, [served.url]);
  });

  after(async () => {
    ledger.close();
    await served.close();
  });

  it("submits a proposal with the signature of validators that compute its digest themselves", async () => {
    const key = blstBls.publicKey(GROUP_SECRET);
    /** One member has the complete group key, and signs requests in the domain of the contract that receives them. */
    const request = async ({ body }: { body: Uint8Array }) => {
      const { name, values } = decodeStatementRequest(body);
      const partial = blstBls.sign(
        GROUP_SECRET,
        statementDigest(ledger.placeSeparator(acceptingContract(name)), name, values),
      );
      return { body: encodePartialAnswer({ seat: 1, partial, evidence: new Uint8Array(64) }) };
    };
    const validators = {
      trust: { keys: { bls: key } },
      quorum: { n: 1, f: 0, t: 1 },
      members: [{ seat: 1, blsKey: key, endpoint: "127.0.0.1:1" }],
      client: () => ({ request }),
    } as unknown as Validators;
    const registrar = getAddress(`0x${"12".repeat(20)}`);
    const grant = {
      meshId: hexlify(ledger.mesh.meshId),
      chainId: ledger.mesh.chainId,
      fleets: getAddress(ledger.addresses.fleets),
      registrar,
      scopes: SCOPES,
      indexes: 1_000n,
      candidates: 1n,
      expiry: FAR,
      salt: word(7),
    };
    const { outcome } = await withSender(ledger.endpoint, walletOf(0), (sender) =>
      GRANT.submit(ledger, validators, sender, GRANT.parse(GRANT.format(grant))),
    );
    const [found] = await ledger.contracts.fleets.grantOf(outcome["grantId"] as bigint);
    expect(found).to.equal(registrar);
  });
});
