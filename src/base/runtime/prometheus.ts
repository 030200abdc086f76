/** The library for metrics. The build bundles this file with its packages, which take 3 MB if they are installed. */
export { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from "prom-client";
