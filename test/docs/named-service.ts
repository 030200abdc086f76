/** A service behind a gateway. It answers with the identity headers that it gets, and leaves `/open` unanswered. */
import { once } from "node:events";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";

/** Starts the service for the tests of the current suite. */
export function withService(): { readonly server: Server; port(): number } {
  const server = createServer(({ url, rawHeaders }, response) => {
    const names = rawHeaders.filter((_, i) => i % 2 === 1 && /^x.device$/i.test(rawHeaders[i - 1] ?? ""));
    if (url !== "/open") response.end(`served [${names.join()}]`);
  });
  before(() => once(server.listen(0, "127.0.0.1"), "listening"));
  after(() => server.close().closeAllConnections());
  return { server, port: () => (server.address() as AddressInfo).port };
}
