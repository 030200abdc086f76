/**
 * Compiles native/dtls.c on this machine. Node has no DTLS, and the system's mbed TLS gets the system's security
 * updates.
 */
import { type ExecFileException, execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { PUBLIC_FOLDER, makeFolder, readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { writeOutput } from "../../base/runtime/output.js";
import { PACKAGE_FOLDER } from "../../base/runtime/package-folder.js";

const FLAGS = ["-O2", "-fstack-protector-strong", "-D_FORTIFY_SOURCE=2"];
const LIBRARIES = ["-lmbedtls", "-lmbedx509", "-lmbedcrypto"];
const EXECUTABLE = 0o755;
/** Size limit of the compiled program, large enough for a static build with debug information. */
const MAXIMUM_PROGRAM_BYTES = 64 << 20;
const TIMEOUT_MILLISECONDS = 120_000;
/** Messages of GCC, Clang and their linkers about a missing header or library. */
const LIBRARY_MISSING = /mbedtls\/\w+\.h'?:? (No such file|file not found)|(cannot find|not found for) -lmbed/;

const SOURCE = fileURLToPath(new URL("native/dtls.c", PACKAGE_FOLDER));

/**
 * Builds the program and writes it to `path` (`writeOutput`).
 * @param environment with the usual CC, CFLAGS and LDFLAGS
 * @throws SwarmkeepError `compiler-missing`, `library-missing`, `build-failed`, and file errors
 */
export async function buildDtlsProgram(path: string, environment: NodeJS.ProcessEnv = process.env): Promise<void> {
  const words = (name: string): string[] => (environment[name] ?? "").split(/\s+/).filter((word) => word !== "");
  const [compiler = "cc", ...given] = words("CC");
  await makeFolder(dirname(path), PUBLIC_FOLDER);
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-dtls-"));
  const unfinished = join(folder, "dtls");
  const args = [...given, ...FLAGS, ...words("CFLAGS"), SOURCE, "-o", unfinished, ...words("LDFLAGS")];
  // Hide SWARMKEEP_ variables, which may contain the passphrase. Force English, since compiler errors are matched.
  const inherited = Object.entries(environment).filter(([name]) => !name.startsWith("SWARMKEEP_"));
  const env = { ...Object.fromEntries(inherited), LC_ALL: "C" };
  try {
    await promisify(execFile)(compiler, [...args, ...LIBRARIES], { env, timeout: TIMEOUT_MILLISECONDS }).catch(
      (error: ExecFileException) => Promise.reject(buildError(compiler, error)),
    );
    await writeOutput(path, await readLimited(unfinished, MAXIMUM_PROGRAM_BYTES), EXECUTABLE);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function buildError(compiler: string, cause: ExecFileException): SwarmkeepError {
  const [code, stderr] = [cause.code, String(cause.stderr ?? "")];
  if (code === "ENOENT" || code === "EACCES") {
    return new SwarmkeepError(`the C compiler ${compiler} is not installed`, {
      kind: "environment",
      code: "compiler-missing",
      advice: "Install one (Debian: apt install gcc libc6-dev libmbedtls-dev), or name it in the variable CC.",
      cause,
    });
  }
  if (LIBRARY_MISSING.test(stderr)) {
    return new SwarmkeepError(`the compiler ${compiler} does not find mbed TLS`, {
      kind: "environment",
      code: "library-missing",
      advice:
        "Install it with its headers (Debian: apt install libmbedtls-dev), or give its location in CFLAGS and LDFLAGS.",
      cause,
    });
  }
  const lines = stderr.trim().split("\n");
  const reason = (lines.find((line) => /error|undefined|cannot/.test(line)) ?? lines.at(-1) ?? "").slice(0, 300);
  return new SwarmkeepError(`${compiler} cannot build the DTLS program: ${reason || `it ended with ${code}`}`, {
    kind: "environment",
    code: "build-failed",
    advice: "Check the variables CC, CFLAGS and LDFLAGS, and that mbed TLS has version 2.28 or 3 with DTLS.",
    cause,
  });
}
