/** The agent's clock against members that sign any time, and a network that delays and replays their answers. */
import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import type { ClientAnswer } from "../../../src/base/net/client.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { type MeshTrust, verifyBundle } from "../../../src/ca/core/bundle.js";
import { loadChecks } from "../../../src/device/open.js";
import { MeshClock } from "../../../src/device/mesh/mesh-clock.js";
import type { Transport } from "../../../src/device/mesh/transport.js";
import { TestMesh } from "../mesh-fixture.js";

const TEN_YEARS = 315_360_000;

interface Attack {
  /** Seconds that members add to the time, by seat. The first seats are asked first. */
  readonly errors: readonly number[];
  /** Seconds by which the machine's clock is ahead. */
  readonly ahead?: number;
  /** Seconds that all members have added in an earlier check, which has corrected the clock. */
  readonly earlier?: number;
  readonly dead?: readonly number[];
  readonly network?: (transport: Transport) => Transport;
}

for (const n of [4, 7]) {
  describe(`the clock of a device with a committee of ${n}`, () => {
    const { f, t } = quorumOf(n);
    const liars = (count: number, error: number): number[] => Array<number>(count).fill(error);
    let mesh: TestMesh;
    let trust: MeshTrust;
    /** Milliseconds that the network has added. */
    let delayed = 0;
    before(async () => {
      mesh = await TestMesh.create(n);
      const now = Math.floor(mesh.clock.now() / 1000);
      trust = verifyBundle(mesh.bundle, { rootFingerprint: mesh.rootFingerprint, now }, await loadChecks());
    });

    /** Returns the clock's error in seconds after it has asked the members, and its warnings. */
    async function outcome({ errors, ahead = 0, earlier, dead = [], network = (same) => same }: Attack) {
      const answerWith = (added: readonly number[]): void => {
        for (const member of mesh.validators) {
          member.timeError = added[member.seat - 1] ?? 0;
          member.misbehaviour = dead.includes(member.seat) ? "dead" : undefined;
        }
      };
      const warnings: string[] = [];
      const steady = (): number => mesh.clock.now() + delayed;
      const clock = new MeshClock({
        machine: { now: () => steady() + 1000 * ahead, sleep: (...given) => mesh.clock.sleep(...given) },
        transport: network(mesh.transport),
        checks: await loadChecks(),
        steady,
        onWarning: ({ code }) => void warnings.push(code),
      });
      delayed = 0;
      if (earlier !== undefined) {
        answerWith(liars(n, earlier));
        await clock.check({ ...trust, generation: 0 });
      }
      answerWith(errors);
      await clock.check(trust);
      return { error: Math.trunc((clock.now() - steady()) / 1000) + 0, warnings };
    }

    it("is not moved by fewer than t members, in either direction, and warns", async () => {
      for (let count = n - t + 1; count < t; count++) {
        for (const error of [-TEN_YEARS, TEN_YEARS]) {
          const found = await outcome({ errors: liars(count, error) });
          expect(found, `${count} by ${error}`).to.deep.equal({ error: 0, warnings: ["members-time-differs"] });
        }
      }
    });

    it("is not nudged by t - 1 members that stay within the tolerance of an honest one", async () => {
      for (const error of [-21, -20, 20, 21]) {
        for (const ahead of [-15, 0, 15]) {
          expect((await outcome({ errors: liars(t - 1, error), ahead })).error).to.equal(ahead);
        }
      }
    });

    it("is not moved by t - 1 members that replay or delay the answers of the others", async () => {
      const recorded = new Map<string, ClientAnswer>();
      const honest = new Set(mesh.validators.slice(t - 1).map(({ endpoint }) => endpoint));
      const through =
        (change: (endpoint: string, answer: ClientAnswer) => ClientAnswer) =>
        (transport: Transport): Transport =>
        (endpoint, pin) => ({
          close: () => undefined,
          request: async (request) => change(endpoint, await transport(endpoint, pin).request(request)),
        });
      const record = through((endpoint, answer) => (recorded.set(endpoint, answer), answer));
      await outcome({ errors: liars(n, -3_600), dead: [1], network: record });
      const replay = through((endpoint, answer) => (honest.has(endpoint) && recorded.get(endpoint)) || answer);
      expect((await outcome({ errors: liars(t - 1, -3_600), network: replay })).error).to.equal(0);
      for (const seconds of [29, 7_200]) {
        const last = mesh.validator(t).endpoint;
        const delay = through((endpoint, answer) => ((delayed += endpoint === last ? 1000 * seconds : 0), answer));
        const dead = mesh.validators.slice(t).map(({ seat }) => seat);
        const errors = liars(t - 1, -Math.ceil(seconds / 2) - 15);
        expect((await outcome({ errors, dead, network: delay })).error, `${seconds} s`).to.equal(0);
      }
    });

    it("keeps both bounds against t - 1 members that delay the only honest answer as long as they can", async () => {
      const [last, dead] = [mesh.validator(t).endpoint, mesh.validators.slice(t).map(({ seat }) => seat)];
      for (const seconds of [20, 30]) {
        const network =
          (transport: Transport): Transport =>
          (endpoint, pin) => ({
            close: () => undefined,
            async request(request) {
              const answer = await transport(endpoint, pin).request(request);
              // The other answers arrive first, and without a delay.
              if (endpoint === last) await setImmediate().then(() => (delayed += 1000 * seconds));
              return answer;
            },
          });
        const errors = [...liars(t - 1, -9 - seconds / 2 - 20), -9];
        expect((await outcome({ errors, dead, network })).error, "with an honest member 9 s slow").to.equal(0);
        const { error } = await outcome({ errors, dead, network, ahead: 3_600 });
        if (error !== 3_600) expect(error).to.be.closeTo(-9, 31);
      }
    });

    it("gets the time in 1970, although f members answer first with that of 1970", async () => {
      const ahead = -Math.floor(mesh.clock.now() / 1000);
      const found = await outcome({ errors: liars(f, ahead), ahead });
      expect(found).to.deep.equal({ error: 0, warnings: ["device-clock-wrong"] });
    });

    it("does not return to a wrong machine's clock that t - 1 members come close to", async () => {
      const found = await outcome({ errors: liars(t - 1, 19), ahead: 38, earlier: 3_600 });
      expect(found.error).to.be.within(0, 20);
    });

    it("follows t members that agree", async () => {
      const found = await outcome({ errors: [...liars(n - t, 0), ...liars(t, TEN_YEARS)] });
      expect(found.error).to.be.closeTo(TEN_YEARS, 1);
    });
  });
}
