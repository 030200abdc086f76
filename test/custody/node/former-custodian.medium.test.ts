/** What a custodian can ask of the others after it was replaced. */
import { randomBytes } from "node:crypto";

import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { encodeAuditRequest } from "../../../src/custody/core/audit.js";
import { custodianNonce } from "../../../src/custody/core/plan.js";
import { recordDigest } from "../../../src/custody/core/record.js";
import { encodeChangeRequest, encodeDeleteRequest } from "../../../src/custody/core/requests.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { codeOf } from "../client/custodian-servers.js";
import { HOUR, MESSAGE, type World, announce, openWorld, withhold } from "./custody-world.js";

describe("a custodian that was replaced", () => {
  let world: World;
  before(async () => void (world = await openWorld(4)));
  after(() => world.close());

  it("can neither use, change nor audit the key, nor return by a refresh that it has withheld", async () => {
    const { owner, other, clock, target } = world;
    const former = world.as(2);
    const mandate = { standby: [], silence: 86_400, refresh: 3_600 };
    const first = await createKey(owner, "key", { ...world.key(), mandate });
    const refresh = (record: typeof first) => mandatedPlan(record, new Map(), custodianNonce(randomBytes));
    await clock.advance(HOUR);
    const withheld = await withhold(former, refresh(first), first);
    const replacing = { without: [target(2).pin], custodians: [{ ...target(3), shares: 1 }] };
    const current = await rotateKey(other, "key", await world.approveHandover("key", replacing));
    await clock.advance(HOUR);

    const [{ keyId }, { pin }] = [current.plan, target(2)];
    const custodian = world.server(0).custodian as Custodian;
    const attempts = {
      sign: () => former.sign(current, MESSAGE),
      finish: () => announce(former, withheld, [target(0)]),
      refreshOld: () => former.coordination(refresh(first), first).ask(0, 0, []),
      refreshCurrent: () => former.coordination(refresh(current), current).ask(0, 0, []),
      cancelChanges: () => custodian.change(encodeChangeRequest({ keyId, plan: null }), pin),
      delete: () => custodian.delete(encodeDeleteRequest({ keyId, cancel: false }), pin),
      audit: () => custodian.audit(encodeAuditRequest({ keyId, from: 1 }), pin),
      approve: () => custodian.approve(encodeCbor([keyId, recordDigest(current), null]), pin),
    };
    for (const [name, attempt] of Object.entries(attempts)) {
      expect(await codeOf(attempt()), name).to.match(/^custody-(version|user|customer)$/);
    }
    expect((await other.custodians.status(target(0), keyId)).records).to.deep.equal([recordDigest(current)]);
  });
});
