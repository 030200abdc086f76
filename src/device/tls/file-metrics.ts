/**
 * Serves the times of a TLS folder's certificate and CRL to Prometheus; deploy/monitoring/alerts.yml has their alerts. They
 * are timestamps, so that a rule can go on counting when the agent is dead.
 */
import { join } from "node:path";

import type { HttpListener } from "../../base/net/http-listener.js";
import { type Health, startSideServer } from "../../base/net/side-server.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { CachedRead } from "../../base/runtime/file-stamp.js";
import { withFreeSpace } from "../../base/runtime/free-space.js";
import { METRICS_TYPE, gauge } from "../../base/runtime/metric-text.js";
import { type DatedFile, type Validity, datedFiles, readValidities } from "./file-validity.js";
import { type IssuerFolders, issuerFolders } from "./issuer-folders.js";
import type { TlsFolderOptions } from "./tls-folder.js";

/** A missing or unreadable file counts as expired, so that the alerts fire. */
const MISSING: Validity = { issued: 0, expires: 0 };

const GAUGES: Readonly<Record<DatedFile, (times: Validity) => string>> = {
  "tls.crt": ({ issued, expires }) =>
    gauge("swarmkeep_agent_certificate_issued_timestamp_seconds", "Start of the certificate in tls.crt", issued) +
    gauge("swarmkeep_agent_certificate_expiry_timestamp_seconds", "End of the certificate in tls.crt", expires),
  "crl.pem": ({ issued, expires }) =>
    gauge("swarmkeep_agent_crl_issued_timestamp_seconds", "Time of the list in crl.pem that ends first", issued) +
    gauge("swarmkeep_agent_crl_expiry_timestamp_seconds", "End of the list in crl.pem that ends first", expires),
};

function firstToEnd(times: readonly Validity[]): Validity {
  return times.toSorted((a, b) => a.expires - b.expires)[0] ?? MISSING;
}

/** Returns a function that reads a file's times, and parses the file only after a change: a CRL can have megabytes. */
function timesOf(folder: string, name: DatedFile): () => Promise<Validity> {
  const cached = new CachedRead([join(folder, name)], () => readValidities(folder, name));
  return async () => {
    const times = await cached.get();
    // The cause of a failed read may pass.
    if (times.length === 0) cached.forget();
    return firstToEnd(times);
  };
}

/**
 * Serves /metrics and /health. An address that cannot be opened only causes a warning, since renewals matter more.
 * With two folders, each gauge describes the file that ends first, so that the same alerts cover both.
 * @param data the device's data folder
 */
export async function serveFileMetrics(
  options: IssuerFolders & Pick<TlsFolderOptions, "agent" | "crl" | "onWarning">,
  address: { readonly host: string; readonly port: number },
  data: string,
): Promise<HttpListener | undefined> {
  const { agent, folder, crl, onWarning } = options;
  const files = datedFiles(crl).map((name) => ({
    name,
    reads: issuerFolders(options).map((one) => timesOf(one.folder, name)),
  }));
  const readAll = (): Promise<(Validity & { name: DatedFile })[]> =>
    Promise.all(
      files.map(async ({ name, reads }) => ({ name, ...firstToEnd(await Promise.all(reads.map((read) => read()))) })),
    );
  const text = async (): Promise<string> => (await readAll()).map((file) => GAUGES[file.name](file)).join("");
  async function health(): Promise<Health> {
    const invalid = (await readAll()).filter(({ expires }) => expires <= agent.now()).map(({ name }) => name);
    return { ok: invalid.length === 0, invalid };
  }
  const metrics = withFreeSpace({ type: METRICS_TYPE, text }, "device", { data, tls: folder });
  try {
    return await startSideServer({ ...address, metrics, health });
  } catch (cause) {
    if (!(cause instanceof SwarmkeepError)) throw cause;
    onWarning?.(
      new SwarmkeepError(`the agent runs without metrics: ${cause.message}`, {
        kind: "environment",
        code: "metrics-not-served",
        advice: "Free that address or give --listen another one, and restart the agent.",
        details: address,
        cause,
      }),
    );
    return undefined;
  }
}
