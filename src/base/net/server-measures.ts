/** Metrics of a server. */
import type { Metrics } from "../runtime/metrics.js";

export interface Measures {
  shed(reason: "address" | "connections" | "device" | "event-loop" | "in-flight"): void;
  answered(route: string, status: number, seconds: number): void;
  connections(count: () => number): void;
}

export function measuresOf(metrics: Metrics | undefined, prefix = "swarmkeep_http"): Measures {
  const shed = metrics?.counter(`${prefix}_shed_total`, "Refused connections and requests, by limit", ["limit"]);
  const answered = metrics?.counter(`${prefix}_answers_total`, "Answers, by route and status", ["route", "status"]);
  const duration = metrics?.histogram(`${prefix}_duration_seconds`, "Time to an answer, by route", ["route"]);
  const connections = metrics?.gauge(`${prefix}_connections_count`, "Open connections");
  return {
    shed: (limit) => shed?.inc({ limit }),
    answered(route, status, seconds) {
      answered?.inc({ route, status: String(status) });
      duration?.observe({ route }, seconds);
    },
    connections(count) {
      if (connections === undefined) return;
      // prom-client calls this field when the gauge is scraped.
      Object.assign(connections, { collect: () => connections.set(count()) });
    },
  };
}
