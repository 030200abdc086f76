import { expect } from "chai";

import { keyMembers } from "../../../src/fleet/channel-keys/members.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { withValidators } from "../../../src/commands/shared/sessions.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";
import { codeOf } from "../../errors.js";
import { ledgerOf } from "../../ca/client/office-ledger.js";

describe("the recipients of channel keys", () => {
  let tls: TlsMesh;
  beforeEach(async () => (tls = await startTlsMesh()));
  afterEach(() => tls.close());

  /** Returns the result of a request to each member. @param replaced seat with another TLS key on the ledger */
  function reach(replaced?: number): Promise<unknown[]> {
    const ledger = ledgerOf(tls, replaced);
    return withValidators(ledger, async (validators) =>
      Promise.all(
        (await keyMembers(ledger, validators)).map((one) =>
          codeOf(one.request({ method: "GET", path: CA_PATH.bundle })),
        ),
      ),
    );
  }

  it("are all reached although the first member serves an earlier list", async () => {
    const { mesh } = tls;
    mesh.bundles.length = 0;
    await mesh.publishBundle(({ seat, endpoint }) => (seat === 1 ? endpoint : ""));
    await mesh.publishBundle();
    mesh.validators[0]!.misbehaviour = "older-bundle";
    expect(await reach()).to.deep.equal(["done", "done", "done", "done"]);
  });

  it("do not include the holder of a TLS key that the ledger has replaced", async () => {
    expect(await reach(2)).to.deep.equal(["done", "no-committee", "done", "done"]);
  });
});
