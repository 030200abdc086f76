/** The agent runs the published vectors. */
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { verifyBundle } from "../../../src/ca/core/bundle.js";
import { MeshClock } from "../../../src/device/mesh/mesh-clock.js";
import { Mesh } from "../../../src/device/mesh/mesh.js";
import type { Transport } from "../../../src/device/mesh/transport.js";
import type { DeviceStore } from "../../../src/device/store.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TIMES, type TimeStep, UPDATES, expectSequences, pinsOf } from "./file.js";

const checks = { bls: blstBls, device: nativeSignatures };
/** An agent has a clock and pins the first root. If its pins change, it reports a damaged folder when it starts. */
const FOR_AGENTS = UPDATES.filter((steps) =>
  steps.every(
    ({ now, needs, chainId }) => now !== null && !needs?.includes("later-pin") && chainId === steps[0]?.chainId,
  ),
);

describe("the vectors, in the agent", () => {
  afterEach(() => mock.restoreAll());

  after(removeScratchFolders);

  it("updates, with a restart before each step", () =>
    expectSequences(FOR_AGENTS, async () => {
      const folder = await scratchFolder();
      let stored: Uint8Array | undefined;
      return async (step) => {
        const store = {
          provisioning: { ...pinsOf(step), recovered: undefined, scope: "geo:u33d" },
          folder: { file: (name: string) => join(folder, name) },
          latencies: async () => new Map(),
          certifiedMembers: async () => new Set(),
          bundle: async () => stored,
          saveBundle: async (bundle: Uint8Array) => void (stored = bundle),
          pemFile: async () => undefined,
          savePemFile: async () => undefined,
        } as unknown as DeviceStore;
        const clock = { now: () => 1000 * (step.now as number), sleep: async () => undefined };
        const transport = () => expect.fail("the agent connects to a validator");
        const mesh = await Mesh.open({ store, checks, clock, transport, random: () => 0 });
        const isNew = await mesh.adopt(step.bundle, step.recovered ?? undefined);
        const state = { generation: mesh.trust.generation, isNew, hasHandover: mesh.trust.former !== undefined };
        if (step.expect === "accepted") expect(step, step.name).to.include(state);
        return "accepted";
      };
    }));

  it("times", async () => {
    for (const steps of TIMES) {
      const { name, bundle, rootFingerprint, nonce, clock, isAgreed, clockAfter } = steps[0] as TimeStep;
      const trust = verifyBundle(bundle, { rootFingerprint, now: "unknown" }, checks);
      mock.restoreAll();
      mock.method(crypto, "getRandomValues", () => nonce);
      // The monotonic clock stands at 0, except while a request is sent.
      let steady = 0;
      const transport = (endpoint: string) => ({
        close: () => undefined,
        async request({ body }: { body: () => Promise<Uint8Array> }) {
          const step = steps.find(({ seat }) => trust.committee?.members[seat - 1]?.endpoint === endpoint);
          if (step === undefined)
            throw new SwarmkeepError("no answer", { kind: "network", code: "unreachable", advice: "" });
          steady = -step.roundTrip;
          const sending = body();
          steady = 0;
          await sending;
          return { body: step.answer };
        },
      });
      const machine = { now: () => clock, sleep: () => new Promise<void>(() => undefined) };
      const agent = new MeshClock({
        machine,
        checks,
        steady: () => steady,
        transport: transport as unknown as Transport,
      });
      expect({ isAgreed: await agent.check(trust), clockAfter: agent.now() }, name).to.deep.equal({
        isAgreed,
        clockAfter,
      });
    }
  });
});
