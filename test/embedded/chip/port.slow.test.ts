/** The port for firmware, on an emulated Cortex-M4. */
import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { network } from "hardhat";

import { chip } from "../../../bench/offchain/chip.js";
import { DAY, DOMAIN, FIRST, seed } from "../../../scripts/tooling/docs/vectors/keys.js";
import { DEVICE, tokenWith } from "../../../scripts/tooling/docs/vectors/tokens.js";
import { messageArgument } from "../../../src/api/contracts.js";
import { publicKeyStruct } from "../../../src/ledger/points.js";
import { SIGNATURES, expectResults } from "../../docs/vectors/file.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { withTool } from "../../tools.js";
import { SimulatedMesh } from "../simulated-mesh.js";
import { QEMU } from "./emulator.js";
import { LISTED_SECRET, TOKEN, accepted, chipFigures, librarySize } from "./figures.js";
import { firmware } from "./firmware.js";
import { type FlashOperation, NorFlash } from "./nor-flash.js";
import { Probe } from "./probe.js";
import { FRAME, Sensor } from "./sensor.js";

const [DETERMINISTIC_ECDSA, ECDSA_WITH_SHA_384] = [0x06_00_07_09, 0x06_00_06_0a];
const NOT_PERMITTED = 133;

/** The ways in which a reset leaves an operation unfinished: the bits that it has reached in each byte. */
const TORN = [
  (at: number, size: number): number => (at < size / 2 ? 0xff : 0),
  (at: number, size: number): number => (at < size / 2 ? 0 : 0xff),
  (at: number): number => (at * 37 + 11) % 256,
];

/** Yields the flash after each operation, and after its unfinished forms. In the short run, blocks take these in turn. */
function* interrupted(history: readonly FlashOperation[], from: number): Generator<[at: number, flash: NorFlash]> {
  const before = new NorFlash();
  for (const [at, operation] of history.entries()) {
    const forms = IS_LONG_RUN || operation.block === undefined ? TORN : [TORN[at % TORN.length]];
    for (const reached of at < from ? [] : [...forms, undefined]) {
      const flash = new NorFlash();
      flash.bytes.set(before.bytes);
      flash.apply(operation, reached);
      yield [at, flash];
    }
    before.apply(operation);
  }
}

withTool(QEMU, "the port for firmware", () =>
  describe("the port for firmware", function () {
    this.timeout(1_200_000);
    let image: string;
    let probe: Probe;
    const publicKey = async (): Promise<Buffer> => (await accepted(probe.call, "port")).values[1] as Buffer;

    before(async () => (image = await firmware("probe")));
    beforeEach(() => (probe = new Probe(image)));
    afterEach(() => probe.emulator.powerOff());

    it("has the results of the signatures' vectors", async () => {
      await publicKey();
      await expectResults(SIGNATURES, async ({ algorithm, key, message, signature }) => {
        return (await probe.call("signature", -algorithm, key, message, signature)).code;
      });
    });

    it("expands the same points of P-256 as another library, and refuses the same", async () => {
      await publicKey();
      const { p } = p256.Point.CURVE();
      const edges = [0n, 1n, 5n, p - 3n, p - 1n, p, p + 5n, 2n ** 256n - 1n].map((x) =>
        x.toString(16).padStart(64, "0"),
      );
      const xs = [...edges, ...Array.from({ length: 100 }, (_, n) => Buffer.from(seed(`x ${n}`)).toString("hex"))];
      const whole = Buffer.from(p256.Point.BASE.toBytes(false));
      const others = [
        whole,
        whole.with(40, 0),
        whole.with(64, 0),
        whole.with(0, 6),
        whole.subarray(0, 33),
        Buffer.of(0),
      ];
      for (const point of [...xs.flatMap((x) => ["02", "03"].map((y) => Buffer.from(y + x, "hex"))), ...others]) {
        const isValid = p256.utils.isValidPublicKey(point);
        const { values } = await probe.call("expand", point);
        expect(values, Buffer.from(point).toString("hex")).to.deep.equal(
          isValid ? [Buffer.from(p256.Point.fromBytes(point).toBytes(false))] : [],
        );
      }
    });

    it("generates a key that survives a reset, and that PSA refuses to export", async () => {
      const first = await publicKey();
      probe.reset();
      expect(await publicKey()).to.deep.equal(first);
      expect((await probe.call("export")).numbers).to.deep.equal([NOT_PERMITTED]);
    });

    it("has one lasting key after a reset at any write of its generation", async () => {
      await publicKey();
      for (const [, flash] of interrupted(probe.emulator.flash.history, 0)) {
        probe.reset(flash);
        const key = await publicKey();
        probe.reset();
        expect(await publicKey()).to.deep.equal(key);
      }
    });

    it("refuses an existing key that can be exported, or cannot sign with ECDSA and SHA-256", async () => {
      for (const [algorithm, canExport] of [
        [ECDSA_WITH_SHA_384, false],
        [DETERMINISTIC_ECDSA, true],
      ]) {
        probe.reset(new NorFlash());
        await accepted(probe.call, "import", algorithm, LISTED_SECRET, canExport);
        expect((await probe.call("port")).numbers[0]).to.equal(NOT_PERMITTED);
      }
    });

    it("lets the sample start beside a damaged token, and ignore a late answer and a second proof in a minute", async () => {
      await accepted(probe.call, "import", DETERMINISTIC_ECDSA, LISTED_SECRET, false);
      await publicKey();
      await accepted(probe.call, "open", false);
      await accepted(probe.call, "join", TOKEN);
      const sensor = new Sensor(await firmware("sample"), () => undefined, probe.emulator.flash);
      const junk = new Uint8Array(16);
      const verdict = async (): Promise<string> => (await sensor.says(/^(ignored|refused|cannot present)/))[0];
      const askedAndLate = async (seconds: number): Promise<string> => {
        sensor.pressButton();
        await new Promise((resolve) => (sensor.neighbour = resolve));
        sensor.sleptSeconds += seconds;
        sensor.receive(FRAME.presentation, junk);
        return verdict();
      };
      sensor.isOnline = false;
      sensor.settings.set("token", TOKEN.slice(0, -1));
      sensor.powerOn();
      try {
        await sensor.says(/token-damaged/);
        expect([await askedAndLate(0), await askedAndLate(61)]).to.deep.equal(["refused", "ignored"]);
        for (const kind of [FRAME.proof, FRAME.proof, FRAME.challenge]) sensor.receive(kind, junk);
        expect([await verdict(), await verdict()]).to.deep.equal(["ignored", "cannot present"]);
      } finally {
        sensor.powerOff();
      }
    });

    it("has the previous state or the next after a reset in any erase or write of a join and a renewal, and goes on", async () => {
      const { call, emulator } = probe;
      const mesh = new SimulatedMesh(call);
      await accepted(call, "import", DETERMINISTIC_ECDSA, LISTED_SECRET, false);
      const { history } = emulator.flash;
      const from = history.length;
      await publicKey();
      await accepted(call, "open", false);
      await accepted(call, "join", TOKEN);
      expect(await mesh.run((2 * DAY) / 3)).to.equal("ok");
      expect(mesh.issued.size).to.equal(2);

      // Loading the key again for each of these would take most of the time, so only the library starts anew.
      const stateIn = async (flash: NorFlash): Promise<string> => {
        emulator.flash = flash;
        await call("reload");
        await accepted(call, "open", false);
        const { code, values } = await call("identity");
        return `${code} ${Buffer.concat(values).toString("hex")}`;
      };
      const stateAfter = (count: number): Promise<string> => {
        const flash = new NorFlash();
        for (const operation of history.slice(0, count)) flash.apply(operation);
        return stateIn(flash);
      };
      const erases = [...history.keys()].filter((at) => at >= from && history[at]?.block === undefined);
      const states: string[] = [];
      for (const count of [...erases, history.length]) states.push(await stateAfter(count));
      expect(new Set(states).size).to.be.above(4);

      let torn = new NorFlash();
      for (const [at, flash] of interrupted(history, from)) {
        const write = erases.findLastIndex((erase) => erase <= at);
        const isLastBlock = at + 1 === (erases[write + 1] ?? history.length);
        expect(await stateIn(flash), `operation ${at}`).to.be.oneOf(states.slice(write, write + (isLastBlock ? 2 : 1)));
        if (at === history.length - 2) torn = flash;
      }

      probe.reset(torn);
      await publicKey();
      await accepted(call, "open", false);
      expect(await mesh.run(200)).to.equal("ok");
      expect(torn.history.length, "further writes").to.be.above(1);
    });

    it("signs a reading that DeviceMessages.sol accepts", async () => {
      const { call } = probe;
      const mesh = new SimulatedMesh(call);
      await accepted(call, "import", DETERMINISTIC_ECDSA, LISTED_SECRET, false);
      await publicKey();
      await accepted(call, "open", true);
      await accepted(call, "join", TOKEN);
      expect(await mesh.run()).to.equal("ok");

      const { ethers, networkHelpers } = await network.create({ override: { initialDate: "2020-01-01" } });
      const receiver = await ethers.deployContract("DeviceMessagesHarness");
      await networkHelpers.time.setNextBlockTimestamp(mesh.now);
      await receiver.setMesh(DOMAIN, 1, publicKeyStruct(FIRST.bls.publicKey), false);
      const audience = `eip155:${(await ethers.provider.getNetwork()).chainId}:${await receiver.getAddress()}`;
      const [message] = (await accepted(call, "sign-message", mesh.milliseconds, audience, "21.5")).values;
      const argument = messageArgument(Uint8Array.from(message as Buffer));
      expect(await receiver.verify(DEVICE.scope, argument)).to.equal(BigInt(DEVICE.index));
    });

    it("takes a token with a code only if it is built with that part", async () => {
      const joinByCode = async (): Promise<string> => {
        await accepted(probe.call, "import", DETERMINISTIC_ECDSA, LISTED_SECRET, false);
        await publicKey();
        await accepted(probe.call, "open", false);
        const { code } = await probe.call("join", tokenWith());
        return code === "accepted" ? new SimulatedMesh(probe.call).run() : code;
      };
      expect(await joinByCode()).to.equal("bad-call");
      if (!IS_LONG_RUN) return;
      probe.emulator.powerOff();
      probe = new Probe(await firmware("probe-all"));
      expect(await joinByCode()).to.equal("ok");
    });

    it("counts instructions to within a thousand", async () => {
      await probe.call("spin", 5_000_000);
      expect(probe.costs[0]?.instructions).to.be.within(10_000_000, 10_001_000);
    });

    it("needs no heap, and nothing from an SDK but PSA", async () => {
      // The C library's malloc would need _sbrk.
      const { needs } = await librarySize();
      expect(needs).to.include("psa_sign_hash");
      expect(needs.filter((name) => !name.startsWith("psa_"))).to.deep.equal([]);
    });

    it("keeps the budgets of flash, RAM and instructions", async () => {
      const figures = await chipFigures();
      for (const { operation, goal = Infinity } of chip) expect(figures[operation], operation).to.be.within(1, goal);
    });
  }),
);
