/** GnuTLS as a device's stock software, since it takes keys in files and in tokens alike. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";

const MODULES = ["/usr/lib/softhsm/libsofthsm2.so", "/usr/lib/x86_64-linux-gnu/softhsm/libsofthsm2.so"];
export const TOKEN = { module: MODULES.find(existsSync) ?? "", token: "devices" };

export interface Credentials {
  /** A path, or a PKCS#11 URI. */
  readonly key: string;
  /** A path. */
  readonly chain: string;
}

function output(program: string, words: readonly string[], input = ""): Promise<string> {
  const provider = words.some((word) => word.includes("pkcs11:")) ? [`--provider=${TOKEN.module}`] : [];
  return new Promise((resolve, reject) => {
    const { stdin } = execFile(program, [...provider, ...words], { timeout: 300_000 }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${program}: ${stderr}${/^- Status.*/m.exec(stdout)?.[0] ?? ""}`));
    });
    // The input stays open: at its end, gnutls-cli would close the connection before the answer.
    stdin?.on("error", () => undefined).write(input);
  });
}

/** Returns a certificate request or a self-signed certificate, in PEM. @param template path for the file of `fields` */
export async function generate(
  what: "request" | "self-signed",
  key: string,
  template: string,
  fields: object,
): Promise<string> {
  await writeFile(
    template,
    Object.entries(fields).map(([name, value]) => `${name} = "${value}"\n`),
  );
  return output("certtool", [`--generate-${what}`, "--no-text", `--load-privkey=${key}`, `--template=${template}`]);
}

/** Sends a text to a port of this machine, and returns the log of the connection with the answer. */
export function exchange(
  server: { port: number; name: string; roots: string },
  text: string,
  own?: Credentials,
): Promise<string> {
  const shown = own === undefined ? [] : [`--x509keyfile=${own.key}`, `--x509certfile=${own.chain}`];
  const trust = [`--x509cafile=${server.roots}`, `--verify-hostname=${server.name}`];
  return output("gnutls-cli", [...trust, ...shown, `--port=${server.port}`, "127.0.0.1"], text);
}
