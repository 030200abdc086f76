/**
 * Runs libFuzzer on each target of embedded/test/fuzz: for a fixed number of inputs from a fixed seed, or for
 * SWARMKEEP_FUZZ_SECONDS from a new one. The inputs stay in the build's folder `fuzzing` until the next run.
 */
import { mkdirSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { output, readSource, write } from "../../scripts/tooling/packages/files.js";
import { IS_LONG_RUN } from "../long-run.js";
import { run, withTool } from "../tools.js";
import { BUILD, builtTarget } from "./build.js";
import { withDriver } from "./driver.js";
import { type Seeds, seedsOfTargets, settingOf } from "./fuzz-seeds.js";

const SECONDS = Number(process.env["SWARMKEEP_FUZZ_SECONDS"] ?? (IS_LONG_RUN ? 20 : 0));
const LONGEST_INPUT = 20_000;
const TARGETS = join(import.meta.dirname, "../../embedded/test/fuzz");
const CODE = readdirSync(TARGETS)
  .map((name) => readFileSync(join(TARGETS, name), "utf8"))
  .join();
const NAMES = [...CODE.matchAll(/\{"([a-z-]+)", \w+\}/g)].map(([, name]) => name as string);
/** An input of these runs a device for many steps. */
const SLOW = ["answers", "slot"];

describe("the fuzz targets of the C library", function () {
  this.timeout(1_200_000 + 2_000 * SECONDS);

  it("call each parser that the table of limits names", () => {
    const limits = /^## Limits$([^]*?)^## /m.exec(readSource("embedded/README.md"))?.[1] ?? "";
    const parsers =
      limits
        .match(/^\|.*/gm)
        ?.join()
        .match(/(?<=`)sk_\w+(?=`)/g) ?? [];
    expect(parsers.length).to.be.above(8);
    const all = [
      ...parsers,
      "sk_open",
      "sk_verify_presentation",
      "sk_verify_message",
      "sk_take_proof",
      "sk_answer",
      "http_parse_head",
      "http_body_decode",
      "http_parse_proxy",
      "http_bypasses_proxy",
      "key_from_pem",
      "spool_decode_pem",
    ];
    expect(all.filter((parser) => !CODE.includes(`${parser}(`))).to.deep.equal([]);
  });

  withTool("clang-22", "libFuzzer", () =>
    withDriver((call) => {
      let program: string;
      let seeds: Record<string, Seeds>;

      before(async () => {
        [program, seeds] = [builtTarget("fuzzer", "test/swarmkeep-fuzz"), await seedsOfTargets(call)];
      });

      it("all have seeds", () => {
        expect(output(program, []).trim().split("\n")).to.have.members(NAMES);
        expect(Object.keys(seeds)).to.have.members(NAMES);
      });

      for (const name of NAMES) {
        it(`find no fault with the target ${name}, which accepts some of its inputs`, async () => {
          const [own, folder] = [seeds[name] as Seeds, join(BUILD, "fuzzing", name)];
          rmSync(folder, { recursive: true, force: true });
          mkdirSync(join(folder, "inputs"), { recursive: true });
          for (const [at, input] of own.inputs.entries()) write(join(folder, "inputs", `seed-${at}`), input);
          write(join(folder, "setting"), settingOf(own));
          const command = [`FUZZ_TARGET=${name}`, `FUZZ_SETTING=${folder}/setting`, program];
          const short = ["-seed=1", `-runs=${SLOW.includes(name) ? 200 : 2_000}`];
          const options = [
            `-max_len=${LONGEST_INPUT}`,
            `-artifact_prefix=${folder}/`,
            "-reload=0",
            "-verbosity=0",
            "-print_funcs=0",
            "-print_final_stats=1",
          ];
          const words = [...command, ...options, ...(SECONDS > 0 ? [`-max_total_time=${SECONDS}`] : short)];
          const { code, stderr } = await run("env", [...words, join(folder, "inputs")], "", 300 + SECONDS);
          write(join(folder, "log"), stderr);
          expect(code, `${stderr}\nTo repeat it: ${command.join(" ")} ${folder}/crash-*`).to.equal(0);
          expect(stderr).to.match(/^accepted inputs: [1-9]/m);
        });
      }
    }),
  );
});
