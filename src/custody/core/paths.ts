/** Paths of custody's routes (docs/protocol/http.md, section 1). */
export const CUSTODY_PATH = {
  /** Key generation, operations and management (`requests.ts`). */
  run: "/v1/custody/run",
  finish: "/v1/custody/finish",
  commit: "/v1/custody/commit",
  sign: "/v1/custody/sign",
  begin: "/v1/custody/begin",
  multiply: "/v1/custody/multiply",
  blinded: "/v1/custody/blinded",
  evaluate: "/v1/custody/evaluate",
  message: "/v1/custody/message",
  partial: "/v1/custody/partial",
  ecdsa: "/v1/custody/ecdsa",
  status: "/v1/custody/status",
  beacon: "/v1/custody/beacon",
  delete: "/v1/custody/delete",
  change: "/v1/custody/change",
  report: "/v1/custody/report",
  record: "/v1/custody/record",
  approve: "/v1/custody/approve",
  audit: "/v1/custody/audit",
  subkeys: "/v1/custody/subkeys",
  /** A customer's keys and their labels (`holdings.ts`). */
  held: "/v1/custody/held",
  label: "/v1/custody/label",
  /** Addresses of custodians that have moved (`address.ts`). */
  address: "/v1/custody/address",
  /** Copies of directories (`directory-copy.ts`). */
  copy: "/v1/custody/copy",
  /** Requests made on behalf of an Ethereum account, or through a coordinating custodian (`delegated-request.ts`). */
  granted: "/v1/custody/granted",
  coordinate: "/v1/custody/coordinate",
  ordered: "/v1/custody/ordered",
  /** Served by current committee members, not by custodians (`directory.ts`, `audit-anchor.ts`). */
  directory: "/v1/custody/directory",
  anchor: "/v1/custody/anchor",
} as const;
