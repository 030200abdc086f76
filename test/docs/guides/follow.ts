/** Runs the steps of a page, and checks the results that it promises. */
import { eventually } from "../../e2e/waiting.js";
import type { Step } from "./steps.js";
import type { Terminal, Typed } from "./terminal.js";

/** Limit for a repeated command and for a daemon's output, which may wait for a key ceremony on a busy machine. */
const PATIENCE_SECONDS = 500;

export interface Readers {
  readonly own: Terminal;
  readonly registrar?: Terminal;
  readonly validators?: readonly Terminal[];
  /** A device that has joined, and one that has not. */
  readonly devices?: readonly [joined: Terminal, fresh: Terminal];
  /** Texts of the page that differ on this machine, such as ports. */
  readonly replaced?: Readonly<Record<string, string>>;
}

/**
 * Work that a page asks for in prose, such as funding an account. It precedes the first step that contains its key, and
 * gets the output of the step before.
 */
export type ByHand = Readonly<Record<string, (previous: Typed | undefined) => Promise<unknown>>>;

/**
 * Returns the output of the last step.
 * @throws Error with the page's line and the output at the first step that fails, or if a key of `byHand` is in no step
 */
export async function follow(
  steps: readonly Step[],
  readers: Readers,
  byHand: ByHand = {},
): Promise<Typed | undefined> {
  const open = new Map(Object.entries(byHand));
  let previous: Typed | undefined;
  for (const step of steps.filter(({ notRun }) => notRun === undefined)) {
    for (const [words, work] of open) {
      if (!step.text.includes(words)) continue;
      open.delete(words);
      await work(previous);
    }
    const text = Object.entries(readers.replaced ?? {}).reduce(
      (all, [from, to]) => all.replaceAll(from, to),
      step.text,
    );
    [previous] = await Promise.all(terminalsFor(step, readers).map((terminal) => take({ ...step, text }, terminal)));
  }
  if (open.size > 0) throw new Error(`no step has ${[...open.keys()].join(", ")}`);
  return previous;
}

function terminalsFor(
  { place, runsOn }: Step,
  { own, registrar, validators = [], devices }: Readers,
): readonly Terminal[] {
  const terminals = {
    "own machine": [own],
    registrar: registrar === undefined ? [] : [registrar],
    "each validator": validators,
    "one validator": validators.slice(-1),
    "each site": validators,
    "one site": validators.slice(0, 1),
    "restored site": validators.slice(-1),
    "each other site": validators.slice(0, -1),
    "one device": devices?.slice(0, 1) ?? [],
    "new device": devices?.slice(1) ?? [],
  }[runsOn];
  if (terminals.length === 0) throw new Error(`${place}: this page is followed without a terminal for "${runsOn}"`);
  return terminals;
}

async function take(step: Step, terminal: Terminal): Promise<Typed> {
  const checked = (typed: Typed): Typed => {
    const output = typed.output();
    const missing = step.prints.find((pattern) => !pattern.test(output));
    if (typed.code === step.exitCode && missing === undefined) return typed;
    const problem = typed.code === step.exitCode ? `did not print ${String(missing)}` : `exited with ${typed.code}`;
    throw new Error(`${step.place}: ${step.text}\n${problem}:\n${output.slice(-4_000)}`);
  };
  const what = `${step.place} has its result`;
  if (step.isRepeated) return eventually(what, async () => checked(await terminal.type(step.text)), PATIENCE_SECONDS);
  const typed = await terminal.type(step.text);
  if (!step.isDaemon || step.prints.length === 0) return checked(typed);
  // A daemon that has ended prints no more, so its last output decides.
  const hasEnded = async (): Promise<boolean> => (await terminal.type("kill -0 $!")).code !== 0;
  await eventually(what, async () => (await hasEnded()) || checked(typed), PATIENCE_SECONDS);
  return checked(typed);
}
