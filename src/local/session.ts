/**
 * Runs a mesh on this machine for the duration of a command: stops it in order after ^C, or when a required part exits.
 */
import { connect } from "node:net";

import { parseEndpoint } from "../base/net/endpoint.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { quorumOf } from "../base/statements/quorum.js";
import { shellWord } from "../base/statements/shell.js";
import { withLedger } from "../committee/client/ledger.js";
import type { Progress } from "../terminal/progress.js";
import { type LocalMesh, type Running, nothingRunning } from "./local-mesh.js";
import { superviseValidators } from "./local-validators.js";
import { programWords } from "./program-words.js";
import type { Workspace } from "./workspace.js";

/**
 * SIGHUP arrives when the terminal closes. Without handling it, children in other process groups would keep running.
 */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const ECHO_MILLISECONDS = 500;

export interface Session {
  readonly workspace: Workspace;
  readonly progress: Progress;
  /** Ends the session when everything is running, instead of waiting for an interruption. */
  readonly once?: boolean;
  /** Whether a validator that exits is started again. The demonstration leaves that to its user. */
  readonly restarts?: boolean;
  /** Starts the mesh, and registers in `running` what has to be stopped. */
  begin(running: Running): Promise<LocalMesh>;
  /** Called when everything is running. */
  begun(local: LocalMesh): Promise<void> | void;
}

/**
 * Runs the session to its end, and closes the workspace. Resolves with false if it was stopped before everything was
 * running.
 */
export async function runSession({
  workspace,
  progress,
  once = false,
  restarts = false,
  begin,
  begun,
}: Session): Promise<boolean> {
  const running = nothingRunning();
  const interrupted = interruption();
  const beginning = begin(running);
  let supervising: Promise<void> | undefined;
  try {
    const local = await Promise.race([beginning, interrupted.happened]);
    if (local === undefined) {
      progress.giveUp();
      return false;
    }
    await begun(local);
    if (once) return true;
    if (restarts) supervising = superviseValidators(local, progress);
    else reportEndedValidators(local, progress);
    const failure = await Promise.race([interrupted.happened, running.node?.ended]);
    if (failure !== undefined) throw failure;
    return true;
  } finally {
    if (!once) progress.say("\nStopping ...");
    await stopAll(running);
    // Wait for the startup to end, so that processes that were still starting are registered and get stopped too.
    await beginning.catch(() => undefined);
    await stopAll(running);
    await supervising;
    await workspace.folder.close();
    // Remove the signal handlers last: an unhandled second signal would end this process and orphan its children.
    interrupted.stop();
  }
}

/** Closes folders and connections of the session, so that other commands can use them. */
export async function closeAll({ closers }: Running): Promise<void> {
  for (const close of closers.splice(0).reverse()) await Promise.resolve(close()).catch(() => undefined);
}

/** Stops validators and explorer before the chain that they follow, and continues after errors. */
export async function stopAll(running: Running): Promise<void> {
  running.stop.abort();
  await closeAll(running);
  const { node, explorer, gateway, custodian, host } = running;
  await Promise.all([...running.validators.splice(0), host, gateway, custodian].map((daemon) => daemon?.stop()));
  running.node = undefined;
  running.explorer = undefined;
  running.gateway = undefined;
  running.custodian = undefined;
  await explorer?.stop();
  await node?.stop();
}

/** Reports the exit of a validator. The session continues, since the user may have killed it for a test. */
function reportEndedValidators({ running, mesh }: LocalMesh, progress: Progress): void {
  const { validators, gateway } = running;
  for (const { ended, words, ready } of gateway === undefined ? validators : [...validators, gateway]) {
    void ended.then(async (failure) => {
      if (failure === undefined) return;
      const unknown = "the effect on the committee is unknown";
      const consequence = await consequenceOf(String(ready["account"]), mesh).catch(() => unknown);
      if (running.stop.signal.aborted) return;
      const again = `Start it again with:\n\n  ${programWords()} ${words.map(shellWord).join(" ")}`;
      progress.say(`\n${failure.message}; ${consequence}. ${again}`);
    });
  }
}

/**
 * Describes whether the committee in office can still sign after a validator's exit. It counts the members that accept
 * connections, including any that the user started by hand.
 */
async function consequenceOf(account: string, mesh: MeshFile): Promise<string> {
  const { members, endpoints } = await withLedger(mesh, async ({ contracts }) => {
    const committee = [...(await contracts.groupKeys.committee())];
    const entries = await Promise.all(committee.map((member) => contracts.registry.validator(member)));
    return { members: committee.map((one) => one.toLowerCase()), endpoints: entries.map(({ endpoint }) => endpoint) };
  });
  const { n, t } = quorumOf(members.length);
  if (!members.includes(account.toLowerCase())) return `it is not one of the ${n} in office, which continue`;
  const left = (await Promise.all(endpoints.map(isListening))).filter((isUp) => isUp).length;
  return left < t
    ? `only ${left} of the ${n} in office are left, but a signature needs ${t}`
    : `the other ${left} of the ${n} in office continue`;
}

/** Returns whether the endpoint accepts connections. */
function isListening(endpoint: string): Promise<boolean> {
  const { host, port } = parseEndpoint(endpoint);
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 1_000 });
    const done = (isUp: boolean) => (): void => {
      socket.destroy();
      resolve(isUp);
    };
    socket.once("connect", done(true)).once("error", done(false)).once("timeout", done(false));
  });
}

/**
 * Handles signals: the first ^C or SIGTERM stops in order; a second one immediately, and remaining processes are killed
 * on exit. A signal within ECHO_MILLISECONDS is a copy of the first: npm forwards signals that the terminal has already
 * sent to this process.
 */
function interruption(): { readonly happened: Promise<undefined>; stop(): void } {
  let resolve: (value: undefined) => void = () => undefined;
  const happened = new Promise<undefined>((done) => (resolve = done));
  let first: number | undefined;
  const onSignal = (): void => {
    first ??= performance.now();
    if (performance.now() - first > ECHO_MILLISECONDS) process.exit(130);
    resolve(undefined);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return {
    happened,
    stop: () => SIGNALS.forEach((signal) => process.off(signal, onSignal)),
  };
}
