/** Static builds of swarmkeep-lite. Zig brings one C compiler for all processors, with the sources of musl. */
import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join } from "node:path";

import { BuildError, CACHE, CHECKOUT, output, write } from "./files.js";

const ZIG = {
  version: "0.17.1",
  wheel: "ziglang-0.17.1-py3-none-manylinux_2_12_x86_64.manylinux2010_x86_64.musllinux_1_1_x86_64.whl",
  sha256: "ea6cc5d87b033cf0aedfbc8f9549a908cae6c50ac31f1698188fa48a74524b54",
};

/** The 32-bit programs need no floating-point unit, which many routers lack. */
export const PROCESSORS = {
  "x86-64": "-target x86_64-linux-musl -mcpu=baseline",
  arm64: "-target aarch64-linux-musl -mcpu=baseline",
  armv7: "-target arm-linux-musleabi -mcpu=baseline",
  mips: "-target mips-linux-musleabi -mcpu=mips32",
  mipsel: "-target mipsel-linux-musleabi -mcpu=mips32",
} as const;
export type Processor = keyof typeof PROCESSORS;

/** CMake fetches the dependencies' sources into this folder, and checks their hashes. */
export const LITE_SOURCES: string = join(CACHE, "lite-sources");

/** Returns the folder of Zig, from its makers' package on PyPI. */
export function zigFolder(): string {
  const [folder, wheel] = [join(CACHE, `ziglang-${ZIG.version}`), join(CACHE, ZIG.wheel)];
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  if (!existsSync(wheel)) output("python3", ["-m", "pip", "download", "--no-deps", `ziglang==${ZIG.version}`], CACHE);
  if (createHash("sha256").update(readFileSync(wheel)).digest("hex") !== ZIG.sha256) {
    rmSync(wheel);
    throw new BuildError(`${ZIG.wheel} does not have its pinned hash, and was removed. Repeat the command.`);
  }
  const unpacked = mkdtempSync(`${folder}.part-`);
  output("python3", ["-m", "zipfile", "--extract", wheel, unpacked]);
  chmodSync(join(unpacked, "ziglang/zig"), 0o755);
  renameSync(join(unpacked, "ziglang"), folder);
  rmSync(unpacked, { recursive: true });
  return folder;
}

/** Builds the checkout's agent, static and stripped, and returns its path. @param build a folder, which may be reused */
export function staticAgent(processor: Processor, build?: string): string {
  return staticProgram(processor, "swarmkeep-lite", build);
}

/** @param file the program's path within the build, whose last part is its target */
export function staticProgram(processor: Processor, file: string, build = join(CACHE, `lite-${processor}`)): string {
  const compiler = join(build, "cc");
  // Stripping leaves these tables for debuggers, which are a sixth of a program for MIPS.
  write(join(build, "discard.ld"), "SECTIONS { /DISCARD/ : { *(.pdr) *(.eh_frame) } } INSERT AFTER .text;\n");
  write(compiler, `#!/bin/sh\nexec "$ZIG" cc ${PROCESSORS[processor]} "$@"\n`, 0o755);
  // The flags of the builder's environment would change the bytes.
  const variables = { ZIG: join(zigFolder(), "zig"), CFLAGS: "", ASMFLAGS: "", LDFLAGS: "" };
  const settings = {
    CMAKE_SYSTEM_NAME: "Linux",
    CMAKE_C_COMPILER: compiler,
    CMAKE_BUILD_TYPE: "MinSizeRel",
    CMAKE_EXE_LINKER_FLAGS: `-static -s -T "${join(build, "discard.ld")}"`,
    SWARMKEEP_DEPENDENCIES: LITE_SOURCES,
    SWARMKEEP_TESTS: file.startsWith("test/"),
  };
  const definitions = Object.entries(settings).map(([name, value]) => `-D${name}=${value}`);
  output("cmake", ["-S", "embedded", "-B", build, ...definitions], CHECKOUT, variables);
  const jobs = String(availableParallelism());
  output("cmake", ["--build", build, "--parallel", jobs, "--target", basename(file)], CHECKOUT, variables);
  return join(build, file);
}
