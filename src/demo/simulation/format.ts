/** Text of the results of simulations. */

/** Returns rows as lines with aligned columns: the first `left` of them to the left, the others to the right. */
export function aligned(rows: readonly (readonly string[])[], left = 0): string[] {
  const widths = rows[0]?.map((_, i) => Math.max(...rows.map((cells) => (cells[i] as string).length))) ?? [];
  const pad = (cell: string, i: number): string =>
    i < left ? cell.padEnd(widths[i] as number) : cell.padStart(widths[i] as number);
  return rows.map((cells) => cells.map(pad).join("  "));
}

/** Formats a fraction from 0 to 1 as a percentage with one decimal place. */
export function percent(value: number): string {
  return `${(100 * value).toFixed(1)}%`;
}

export function probability(value: number): string {
  if (value === 0) return "0";
  return value < 0.001 ? value.toExponential(1) : value.toPrecision(2);
}
