/** Runs other programs on this machine: hooks, and tools that collect evidence. */
import { type ExecFileException, execFile } from "node:child_process";
import { promisify } from "node:util";

export interface ProgramOptions {
  /** Milliseconds. */
  readonly timeout: number;
  /** Variables besides the inherited ones. */
  readonly env?: Readonly<Record<string, string>>;
  /** Working folder. */
  readonly cwd?: string;
  /** The program's standard input. Use it for secrets, because other users can read arguments. */
  readonly input?: Uint8Array | string | undefined;
  /** Whether the program is a command line for /bin/sh, or for cmd.exe on Windows. */
  readonly shell?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Runs a program without Swarmkeep's own settings, which include the passphrase, and returns its output. Rejects with the error of
 * `execFile`.
 */
export async function runProgram(file: string, args: readonly string[], options: ProgramOptions): Promise<Buffer> {
  const { timeout, env, cwd, input, signal, shell = false } = options;
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("SWARMKEEP_"));
  const running = promisify(execFile)(file, args, {
    encoding: "buffer",
    env: { ...Object.fromEntries(inherited), ...env },
    timeout,
    shell,
    ...(cwd !== undefined && { cwd }),
    ...(signal && { signal }),
  });
  // Ignore write errors: a program that exits without reading its input reports the reason itself.
  if (input !== undefined) running.child.stdin?.on("error", () => undefined).end(input);
  return (await running).stdout;
}

/** Runs a command of the shell like `runProgram`. */
export async function runShell(command: string, options: ProgramOptions): Promise<void> {
  await runProgram(command, [], { ...options, shell: true });
}

export interface ProgramFailure {
  /** Exit code or signal, with the last line of the standard error. */
  readonly exit: string;
  /** The whole standard error. */
  readonly said: string;
}

/** Describes the error of `runProgram`. */
export function failureOf(error: unknown): ProgramFailure {
  const { code, signal, stderr = "" } = error as ExecFileException;
  const said = stderr.toString().trim();
  return { exit: `${code ?? signal}${said === "" ? "" : `: ${said.split("\n").at(-1)}`}`, said };
}
