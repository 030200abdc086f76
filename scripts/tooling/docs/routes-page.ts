/** Generates docs/reference/routes.md from the table that daemons enforce. */
import {
  type Access,
  type Authority,
  type Port,
  ROUTE_TABLE,
  portsOf,
} from "../../../src/committee/node/network/route-table.js";

const ACCESS: Readonly<Record<Access, string>> = {
  anyone: "any client |",
  key: "a client that shows a key, also in a self-issued certificate | `client-key-needed`",
  device: "a device with a valid certificate | `certificate-needed`",
  validator: "a validator that has a seat or can be drawn | `not-a-validator`",
  voter: "a member in office, or a validator with a seat in the running ceremony | `not-a-validator`, `not-a-member`",
  member: "a member in office | `not-a-validator`, `not-a-member`",
};

const AUTHORITY: Readonly<Record<Authority, string>> = {
  device: "a proof by a device that is not revoked",
  registrar: "the signature of the fleet's current registrar",
  revoker:
    "the signature of the current registrar, of the device itself, or of an ACME client with a right to the certificate",
  operator: "that the operator of this validator has approved the statement",
  root: "the signature of a root CA",
  swarm: "that the committee has signed the object in the request",
  session: "that the request names an open signing session",
  "own seat": "that the seat or lease in the request is the caller's",
  seat: "that a caller who reads certificates or refusals is in office",
  "ACME account": "the signature of the account's current key, or the credential of a new account",
  "party of a key": "that the request is by a customer, user, approver or custodian with this right to the key",
};

const PORT: Readonly<Record<Port, string>> = {
  main: "members, devices and clients; a holder has only this one",
  "main-plain": "small devices, on the main port [without TLS](../protocol/http.md#routes-without-tls)",
  est: "EST and ACME, one port for each issuer",
  plain: "signed files, without TLS",
  monitoring: "health and metrics, on loopback",
};

const rowsOf = (cells: Readonly<Record<string, string>>): string =>
  Object.entries(cells)
    .map(([name, text]) => `| ${name} | ${text} |`)
    .join("\n");

export function routesPage(): string {
  const routes = Object.entries(ROUTE_TABLE).map(
    ([name, row]) => `| \`${name}\` | ${row.access} | ${row.authority ?? ""} | ${portsOf(row).join(", ")} |`,
  );
  return `# Who may call each route

This page is generated from \`src/committee/node/network/route-table.ts\`, the table that validators and holders enforce. A daemon does not start if one
of its routes has no row. [The protocol](../protocol/http.md) explains how clients are identified, and when a validator becomes a former one.

The **access** of a route is checked with every request, before its handler runs:

| access | admits | others get |
|---|---|---|
${rowsOf(ACCESS)}

The **authority** depends on the content of a request:

| authority | the handler verifies |
|---|---|
${rowsOf(AUTHORITY)}

| port | serves |
|---|---|
${rowsOf(PORT)}

## Routes

| route | access | authority | ports |
|---|---|---|---|
${routes.join("\n")}
`;
}
