import { expect } from "chai";

import { ISSUER_KEY_PATH } from "../../../../src/issuer/core/key-messages.js";
import { type SignedIssuerRecord, encodeIssuerRecord } from "../../../../src/issuer/core/record.js";
import { keyRoutes } from "../../../../src/issuer/node/key/routes.js";
import { KEEP_SECONDS } from "../../../../src/issuer/node/key/terms.js";
import { codeOf } from "../../../errors.js";
import { KeyMesh, type Validator, keyMeshes, lost, newest } from "./key-mesh.js";

/** Posts a record as the operator does, without a client certificate. */
async function post(member: Validator, record: SignedIssuerRecord): Promise<void> {
  const routes = keyRoutes(
    () => member.keys,
    () => undefined,
  );
  const route = routes.find(({ method, path }) => method === "POST" && path === ISSUER_KEY_PATH.records);
  route?.admit?.({} as never, { kind: "anyone" });
  await route?.handle({ body: encodeIssuerRecord(record) } as never, { kind: "anyone" });
}

/** Has the first proposer generate a key, keep its record to itself, and stop. */
async function withhold(mesh: KeyMesh): Promise<{ record: SignedIssuerRecord; honest: [Validator, ...Validator[]] }> {
  mesh.link = ({ kind }, deliver) => (kind === "postRecord" ? lost() : deliver());
  const knows = (member: Validator): boolean => member.records().length > 0;
  await mesh.until("a key is generated", () => mesh.office.some(knows));
  const proposer = mesh.office.find(knows) as Validator;
  const record = newest(proposer);
  await proposer.kill();
  mesh.link = (_, deliver) => deliver();
  return { record, honest: mesh.office.filter((member) => member !== proposer) as never };
}

describe("an issuer key's record that its proposer withholds from the other members", () => {
  const open = keyMeshes();

  for (const isPosted of [true, false]) {
    it(`${isPosted ? "signs once" : "does not sign until"} the operator posts a withheld key record`, async () => {
      const mesh = await open(KeyMesh.start());
      const { record, honest } = await withhold(mesh);
      if (isPosted) await post(honest[0], record);
      mesh.certify(record);
      await mesh.run(30);
      for (const member of honest) {
        if (isPosted) await member.sign();
        else expect(await codeOf(member.sign())).to.equal("issuer-key-pending");
      }
    });
  }

  it("refuses a posted issuer key record that is forged or out of date", async () => {
    const mesh = await open(KeyMesh.start());
    const { record, honest } = await withhold(mesh);
    const forged = { ...record, commitments: record.commitments.toReversed() };
    expect(await codeOf(post(honest[0], forged))).to.equal("bad-signature");
    const { chain } = mesh;
    mesh.certify(record);
    expect(await codeOf(post(honest[0], record))).to.equal("issuer-order");
    mesh.chain = chain;
    mesh.rotate([1, 2, 3, 4]);
    await mesh.clock.advance(1_000 * KEEP_SECONDS);
    expect(await post(honest[0], record).catch(String)).to.include("the shares of epoch 1 are erased");
    expect(honest[0].records()).to.deep.equal([]);
  });
});
