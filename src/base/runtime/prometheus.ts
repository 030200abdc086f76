/**
 * Re-exports the Prometheus client library. The build bundles its code into this module, so that users need not install
 * the package and its dependencies, which take 3 MB.
 */
export { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from "prom-client";
