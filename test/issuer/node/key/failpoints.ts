/** Places at which faults.slow.test.ts kills each member of a handover, and test/e2e/issuer.scenario.test.ts real processes at some. */
export const ISSUER_FAILPOINTS = [
  "issuer.before-share",
  "issuer.after-share",
  "issuer.before-record",
  "issuer.after-record",
  "issuer.before-erase",
  "issuer.after-erase",
] as const;
