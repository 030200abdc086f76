/** Writes metrics without Prometheus' client library, which would cost each device memory for a few numbers. */

export const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Returns a gauge in Prometheus' text format. @param values one value, or a value for each set of labels such as `a="b"` */
export function gauge(name: string, help: string, values: number | ReadonlyMap<string, number>): string {
  const samples =
    typeof values === "number"
      ? [`${name} ${values}\n`]
      : [...values].map(([labels, value]) => `${name}{${labels}} ${value}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${samples.join("")}`;
}
