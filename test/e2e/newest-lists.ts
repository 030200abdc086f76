/** The invariant of all scenarios that no working validator keeps serving a superseded revocation head or CRL. */
import { createClient } from "../../src/base/net/client.js";
import { decodeSignedDrlHead } from "../../src/ca/core/drl.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { splitList } from "../../src/ca/core/x509/list-changes.js";
import { crlTwinPath } from "../../src/issuer/core/twin-api.js";
import { eventually } from "./waiting.js";

export interface ListPort {
  /** On 127.0.0.1. */
  readonly port: number;
  /** Scenarios leave some validators stopped or cut off on purpose. Called only if the lists differ. */
  isWorking(): Promise<boolean>;
}

/** The promised minute, and as much again for busy cores. */
const SECONDS = 120;
/** The seconds by which a list may trail another one in ordinary operation. */
export const USUAL_LAG = 30;

/** Returns the issue time of what a port serves at each path; undefined where it serves nothing. */
async function issuedAt({ port }: ListPort, paths: readonly string[]): Promise<(number | undefined)[]> {
  const endpoint = { host: "127.0.0.1", port };
  const client = createClient({
    endpoint,
    trust: { kind: "unverified" },
    isDirect: true,
    timeoutMilliseconds: 2_000,
    maximumAnswerBytes: 1 << 20,
  });
  const times: (number | undefined)[] = [];
  for (const path of paths) {
    const body = (await client.request({ method: "GET", path }).catch(() => undefined))?.body;
    times.push(body && (path === CA_PATH.drlHead ? decodeSignedDrlHead(body).head : splitList(body)).issued);
  }
  client.close();
  return times;
}

/**
 * Waits until no port serves an older list than any port did at the call. Later lists do not count, so it ends although
 * heads keep coming.
 * @param issuers the numbers of the P-256 issuers
 * @param lag the seconds by which a list may be older without causing a wait. A port that is stuck soon exceeds them
 */
export async function expectNewestLists(
  ports: readonly ListPort[],
  issuers: readonly number[] = [1],
  lag = 0,
): Promise<void> {
  const paths = [CA_PATH.drlHead, CA_PATH.crl, ...issuers.map((number) => crlTwinPath(number))];
  const served = await Promise.all(ports.map((port) => issuedAt(port, paths)));
  const works = (port: ListPort) => port.isWorking().catch(() => false);
  for (const [column, path] of paths.entries()) {
    const times = served.map((row) => row[column]);
    const newest = Math.max(...times.map((time) => time ?? 0));
    const source = ports[times.indexOf(newest)] as ListPort;
    for (const port of ports.filter((_, i) => (times[i] ?? newest) < newest - lag)) {
      const look = async (): Promise<true | undefined> => {
        const [time = newest] = await issuedAt(port, [path]);
        if (time >= newest || !(await works(port)) || !(await works(source))) return true;
        // Nobody fetches the last list of replaced keys, which falls behind the heads.
        const [head = 0, list = 0] = await issuedAt(source, [CA_PATH.drlHead, path]);
        return head > list + USUAL_LAG || undefined;
      };
      await eventually(`port ${port.port} serves the ${path} of ${newest}`, look, SECONDS);
    }
  }
}
