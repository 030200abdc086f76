/** The C library's renewals beside f dishonest members (docs/internals/models.md, "The model of a small device"). */
import { expect } from "chai";

import { DAY, seed } from "../../../scripts/tooling/docs/vectors/keys.js";
import { LISTED, listing, tokenWith } from "../../../scripts/tooling/docs/vectors/tokens.js";
import { decodeCertificate } from "../../../src/ca/core/certificate.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { type Driver, withDriver } from "../driver.js";
import { SimulatedMesh } from "../simulated-mesh.js";
import { type Draw, Members } from "./members.js";
import { type MakeStrategy, STRATEGIES } from "./strategies.js";

const HOUR = 3_600;
const FIRST_SEED = Number(process.env["SWARMKEEP_SEED"] ?? 1);
const SEEDS = Array.from({ length: IS_LONG_RUN ? 10 : 1 }, (_, i) => FIRST_SEED + i);
const RENEWALS = 6;
/** The time that a certificate must have left when the next one arrives. It exceeds the longest round. */
const MARGIN = 900;

interface Run {
  readonly name: string;
  readonly seats: number;
  readonly lifetime: number;
  readonly strategy: MakeStrategy;
  readonly hasHandovers: boolean;
}

/** Lets a device join and renew, and fails if a certificate expires. Returns the serials that were spoiled for good. */
async function lostSerials(call: Driver, { name, seats, lifetime, strategy, hasHandovers }: Run): Promise<string[]> {
  const random = seeded(name);
  const draw: Draw = (limit) => Buffer.from(random(4)).readUInt32BE() % limit;
  const mesh = new SimulatedMesh(call);
  mesh.milliseconds = 1_000 * draw(DAY);
  const members = new Members(mesh, seats, draw);
  const lie = strategy(mesh, members, draw);
  const certificate = async () => decodeCertificate((await call("identity")).values[2] as Buffer);

  await call("forget", draw(2 ** 32));
  await call("key", 65, seed("listed device"));
  await call("open", false, 16_384);
  await call("join", tokenWith({ ...listing(LISTED.p256), lifetime }));
  expect(await mesh.run(), name).to.equal("ok");

  let [handover, position, answered] = [mesh.now + draw(2 * DAY), 0, 0];
  mesh.relay = (request) => {
    if (hasHandovers && mesh.now >= handover) {
      members.handOver();
      handover = mesh.now + 6 * HOUR + draw(2 * DAY);
    }
    if (request.path === "/v1/certificate") position = answered === mesh.milliseconds ? position + 1 : 0;
    const claims = members.claims.size;
    const response = members.dishonest.includes(request.seat) ? lie(request, position) : members.answer(request);
    // Some handovers fall into the round of a spoiled serial, or into its patience.
    if (members.claims.size > claims && draw(4) === 0) handover = mesh.now + draw(2) * draw(2 * HOUR);
    answered = mesh.milliseconds;
    return response;
  };

  while (mesh.issued.size <= RENEWALS) {
    const { expires } = await certificate();
    const problem = await mesh.run(expires - MARGIN - mesh.now);
    const spoiled = [...members.claims.keys()].join(", ");
    expect((await certificate()).expires, `${name}: ${problem}, after claims of ${spoiled}`).to.be.above(expires);
  }
  return [...members.spent];
}

describe("the model of a small device", function () {
  this.timeout(1_200_000);

  withDriver((call) => {
    for (const seats of [4, 7, 10]) {
      for (const [kind, strategy] of Object.entries(STRATEGIES)) {
        const runs = (hasHandovers: boolean): Run[] =>
          SEEDS.flatMap((one) =>
            (IS_LONG_RUN || seats === 4 ? [24, 74] : [24]).map((hours) => {
              const name = `seed ${one}, ${seats} seats, ${kind}, ${hours} hours`;
              return { name, seats, lifetime: hours * HOUR, strategy, hasHandovers };
            }),
          );

        it(`a device loses no serial to f ${kind} members of ${seats}`, async () => {
          for (const run of runs(false)) expect(await lostSerials(call, run), run.name).to.deep.equal([]);
        });

        it(`no certificate expires beside f ${kind} members of ${seats}, with handovers`, async () => {
          for (const run of runs(true)) await lostSerials(call, run);
        });
      }
    }
  });
});
