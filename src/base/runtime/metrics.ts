/**
 * Prometheus metrics of a process. Every name starts with `swarmkeep_` and ends with its unit, or with `_total` for a
 * counter, according to Prometheus' naming rules.
 */
import { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from "./prometheus.js";

export type { Counter, Gauge, Histogram } from "./prometheus.js";

const COUNTER = /^swarmkeep_[a-z0-9_]+_total$/;
/** Suffixes that Prometheus reserves for counters and histograms. */
const RESERVED = /_(?:total|count)$/;
const MEASURE = /^swarmkeep_[a-z0-9_]+_(seconds|bytes|ratio|count|number|timestamp_seconds|wei|info)$/;

/** From a millisecond to ten seconds: the range of requests and signatures. */
export const LATENCY_BUCKETS: readonly number[] = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

export interface Metrics {
  /** Media type of `text`. */
  readonly type: string;
  /** Returns all metrics in Prometheus' format. */
  text(): Promise<string>;
  /** Registers a step that sets gauges whenever the metrics are read. */
  beforeScrape(update: () => void): void;
  counter<L extends string = never>(name: string, help: string, labels?: readonly L[]): Counter<L>;
  gauge<L extends string = never>(name: string, help: string, labels?: readonly L[]): Gauge<L>;
  histogram<L extends string = never>(
    name: string,
    help: string,
    labels?: readonly L[],
    buckets?: readonly number[],
  ): Histogram<L>;
}

/**
 * Creates a metrics registry.
 * @param ofProcess whether to include the process's memory, CPU time and event loop delay. Measuring starts at the
 *   first scrape, because its timer wakes the process a hundred times a second
 */
export function createMetrics(ofProcess = true): Metrics {
  const registry = new Registry();
  let isMeasured = !ofProcess;
  const common = { registers: [registry] };
  const updates: (() => void)[] = [];
  return {
    type: registry.contentType,
    beforeScrape: (update) => void updates.push(update),
    text() {
      if (!isMeasured) {
        isMeasured = true;
        collectDefaultMetrics({ register: registry });
        for (const metric of registry.getMetricsAsArray()) withoutWrongType(metric);
      }
      for (const update of updates) update();
      return registry.metrics();
    },
    counter: (name, help, labels = []) =>
      new Counter({ ...common, name: checked(name, COUNTER), help, labelNames: [...labels] }),
    gauge: (name, help, labels = []) =>
      withoutWrongType(new Gauge({ ...common, name: checked(name, MEASURE), help, labelNames: [...labels] })),
    histogram: (name, help, labels = [], buckets = LATENCY_BUCKETS) =>
      new Histogram({ ...common, name: checked(name, MEASURE), help, labelNames: [...labels], buckets: [...buckets] }),
  };
}

/**
 * Reports gauges with a suffix of counters or histograms as `untyped`: dashboards use these names, and Prometheus'
 * linter refuses the contradiction between name and type.
 */
function withoutWrongType<M extends object>(metric: M): M {
  const { name, type } = metric as { readonly name?: string; readonly type?: string };
  if (type === "gauge" && RESERVED.test(name ?? "")) Object.assign(metric, { type: "untyped" });
  return metric;
}

function checked(name: string, form: RegExp): string {
  if (!form.test(name)) throw new TypeError(`${name} is not a valid metric name: it must match ${form}`);
  return name;
}
