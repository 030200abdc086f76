/** Generates docs/reference/deadlines.md. */
import { DEADLINES, type DeadlineKind } from "../../../src/base/statements/deadlines.js";

function rowOf([subject, kind]: [string, DeadlineKind]): string {
  const { name, lasts, stops, command, remedy, renewedBy = "", warningSeconds, warned = "" } = kind;
  const warning = warningSeconds === undefined ? warned : `${warningSeconds / 86_400} days before`;
  return `| ${[`${name} (\`${subject}\`)`, lasts, stops, warning, renewedBy, remedy ?? `\`swarmkeep ${command}\``].join(" | ")} |`;
}

export function deadlinesPage(): string {
  return [
    "# Everything that ends",
    "",
    "This table is generated from `src/base/statements/deadlines.ts`. [Deadlines and clocks](../operate/deadlines-and-clocks.md) says where the warnings appear.",
    "",
    "| subject | lasts by default | at its end | warning | renewed automatically by | remedy |",
    "|---|---|---|---|---|---|",
    ...Object.entries(DEADLINES).map(rowOf),
    "",
  ].join("\n");
}
