/**
 * Finds the ways to delete or weaken a check in a source file, and rewrites its text so that each can be switched on
 * while tests run. The rewritten text exists only in memory.
 */
import { type ESTree, Visitor, parseSync } from "vite";

export interface Mutant {
  /** Path and line. */
  readonly place: string;
  readonly change: string;
}

/** Returns whether a mutant is switched on. It is asked only where the mutant would change a value or omit a call. */
export type Switch = (mutant: Mutant) => boolean;

const BOUNDARIES: Readonly<Record<string, string>> = { "<": "<=", "<=": "<", ">": ">=", ">=": ">" };
/** More turns of loops in one run count as an endless loop, which no timeout could interrupt. */
const MAXIMUM_TURNS = 1_000_000;

export class Mutants {
  readonly all: Mutant[] = [];
  turns = 0;
  readonly #isOn: Switch;

  /** Rewritten sources find this object as the global `mutants`. */
  constructor(isOn: Switch) {
    this.#isOn = isOn;
    Object.assign(globalThis, { mutants: this });
  }

  isOn(id: number): boolean {
    return this.#isOn(this.all[id] as Mutant);
  }

  turn(): true {
    if (++this.turns > MAXIMUM_TURNS) throw new Error("a loop does not end");
    return true;
  }

  force(id: number, forced: boolean, value: unknown): unknown {
    return Boolean(value) !== forced && this.isOn(id) ? forced : value;
  }

  compare(id: number, operator: string, left: number, right: number): boolean {
    const [strict, loose] = operator.startsWith("<") ? [left < right, left <= right] : [left > right, left >= right];
    return strict === loose ? strict : operator.endsWith("=") !== this.isOn(id);
  }

  /** Adds the mutants of a file to `all`, and returns its text with their switches. */
  rewrite(path: string, source: string): string {
    const pieces = source.split("").map((text) => ({ before: "", text, after: "" }));
    const at = (offset: number) => pieces[offset] as (typeof pieces)[number];
    // Outer nodes are visited first, so each later wrapper goes inside the earlier ones.
    const wrap = ({ start, end }: ESTree.Span, change: string, opening: (id: number) => string): void => {
      const place = `${path}:${source.slice(0, start).split("\n").length}`;
      at(start).before += opening(this.all.length);
      at(end - 1).after += ")";
      this.all.push({ place, change: `\`${source.slice(start, end).replace(/\s+/g, " ")}\` ${change}` });
    };
    const force = (node: ESTree.Span, ...values: boolean[]): void => {
      for (const value of values) wrap(node, `is always ${value}`, (id) => `mutants.force(${id}, ${value}, `);
    };
    const limit = ({ body }: { body: ESTree.Span }): void => void (at(body.start).before += "if (mutants.turn()) ");

    new Visitor({
      ForStatement: limit,
      WhileStatement: limit,
      DoWhileStatement: limit,
      IfStatement({ test, consequent }) {
        const last = consequent.type === "BlockStatement" ? consequent.body.at(-1) : consequent;
        force(test, false);
        // An early exit skips the checks after it.
        if (last?.type === "ReturnStatement" || last?.type === "ContinueStatement") force(test, true);
      },
      ConditionalExpression: ({ test }) => force(test, false, true),
      LogicalExpression({ left, operator, right }) {
        if (operator === "??" || right.type === "ObjectExpression") return;
        for (const operand of [left, right]) {
          if (operand.type !== "LogicalExpression") force(operand, operator === "&&");
        }
      },
      BinaryExpression(node) {
        const { left, operator, right } = node;
        if (!(operator in BOUNDARIES)) return;
        wrap(node, `uses ${BOUNDARIES[operator]}`, (id) => `mutants.compare(${id}, "${operator}", `);
        for (let offset = left.end; offset < right.start; offset++) at(offset).text = offset === left.end ? "," : "";
      },
      ExpressionStatement({ expression }) {
        if (!["CallExpression", "ChainExpression", "AwaitExpression"].includes(expression.type)) return;
        wrap(expression, "is deleted", (id) => `mutants.isOn(${id}) || (`);
      },
    }).visit(parseSync(path, source, { preserveParens: true }).program);
    return pieces.map(({ before, text, after }) => before + text + after).join("");
  }
}
