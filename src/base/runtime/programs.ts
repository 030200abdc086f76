/** Runs other programs on this machine, such as tools that collect evidence. */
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
  readonly signal?: AbortSignal | undefined;
}

/** Returns a child's variables, without Swarmkeep's own settings, which include the passphrase. */
export function programEnvironment(added?: ProgramOptions["env"]): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("SWARMKEEP_"));
  return { ...Object.fromEntries(inherited), ...added };
}

/** Runs a program, and returns its output. Rejects with the error of `execFile`. */
export async function runProgram(file: string, args: readonly string[], options: ProgramOptions): Promise<Buffer> {
  const { timeout, env, cwd, input, signal } = options;
  const running = promisify(execFile)(file, args, {
    encoding: "buffer",
    env: programEnvironment(env),
    timeout,
    ...(cwd !== undefined && { cwd }),
    ...(signal && { signal }),
  });
  // Ignore write errors: a program that exits without reading its input reports the reason itself.
  if (input !== undefined) running.child.stdin?.on("error", () => undefined).end(input);
  return (await running).stdout;
}

export interface ProgramFailure {
  /** Exit code or signal, with the last line of the standard error. */
  readonly exit: string;
  /** The standard error; of `runShell`, its last 64 KiB. */
  readonly said: string;
}

/** Describes the error of `runProgram` or `runShell`. */
export function failureOf(error: unknown): ProgramFailure {
  const { code, signal, stderr = "" } = error as ExecFileException;
  const said = stderr.toString().trim();
  return { exit: `${code ?? signal}${said === "" ? "" : `: ${said.split("\n").at(-1)}`}`, said };
}
