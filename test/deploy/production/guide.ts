/** Follows the commands of one section of an operators' guide, on the machines that their comments name. */
import { type Step, stepsOf } from "../../docs/guides/steps.js";
import { SITES } from "../production-page.js";
import type { TerminalSession } from "../terminal-session.js";
import type { ProductionMesh } from "./mesh.js";

/** The machines for each name in a comment. Any other name is that of a machine. */
export type Cast = Readonly<Record<string, readonly string[]>>;

const USUAL_CAST: Cast = { "each site": SITES, "one site": SITES.slice(0, 1), "three sites": SITES.slice(0, 3) };

export class Guide {
  /** The commands that keep running, in the order of their start. */
  readonly running: TerminalSession[] = [];
  readonly #mesh: ProductionMesh;
  readonly #cast: Cast;
  /** The steps that have yet to be followed. */
  readonly #steps: Step[];
  /** The machine on which a step has written each file. */
  readonly #written = new Map<string, string>();

  /** @param page a path, or the name of a file in docs/operate without its extension */
  constructor(mesh: ProductionMesh, page: string, section: string, cast: Cast = {}) {
    this.#mesh = mesh;
    this.#cast = { ...USUAL_CAST, ...cast };
    const path = page.endsWith(".md") ? page : `docs/operate/${page}.md`;
    this.#steps = stepsOf(path).filter((step) => step.section === section);
    if (this.#steps.length === 0) throw new Error(`${path} has no commands under "${section}"`);
  }

  /** Follows the steps up to the next one that contains `text`, or else all. @returns the screens of the last one */
  async followThrough(text?: string): Promise<string[]> {
    let screens: string[] = [];
    for (const step of this.takeThrough(text)) screens = await this.#follow(step);
    return screens;
  }

  /** Removes those steps and returns them, for a caller that follows them in another order. */
  takeThrough(text?: string): Step[] {
    const count = text === undefined ? this.#steps.length : this.#steps.findIndex((one) => one.text.includes(text)) + 1;
    if (count === 0) throw new Error(`the guide has no further step with ${text}`);
    return this.#steps.splice(0, count);
  }

  async #follow(step: Step): Promise<string[]> {
    const mesh = this.#mesh;
    const names = step.comment
      .replace(/;.*/, "")
      .split(", ")
      .flatMap((name) => this.#cast[name] ?? name);
    // Each command has a shell of its own.
    const [, variable, value] = /^([A-Z_]+)=([\w/.-]+)$/.exec(step.text) ?? [];
    if (variable !== undefined && value !== undefined) mesh.variables[variable] = value;

    const input = / < ([\w.-]+)/.exec(step.text)?.[1] ?? "";
    const source = this.#written.get(input);
    if (source !== undefined) mesh.carry(input, source, names);
    const output = / > ([\w.-]+)/.exec(step.text)?.[1];
    if (output !== undefined && names.length === 1) this.#written.set(output, names[0] as string);

    if (!step.isDaemon) return mesh.follow(step, names);
    for (const name of names) this.running.push(mesh.start(name, step.text.replace(/ &$/, "")));
    return [];
  }
}
