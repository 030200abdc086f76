/** An EST client that consists of OpenSSL's commands, a P-256 key and a file of roots. It verifies at a given time. */
import { X509Certificate } from "node:crypto";
import { copyFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { retry } from "../../src/base/runtime/retry.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

async function openssl(words: string, more: readonly string[] = [], input = ""): Promise<string> {
  const { code, stdout, stderr } = await run("openssl", [...words.split(" "), ...more], input);
  if (code !== 0) throw new Error(`openssl ${words}: ${stderr}`);
  return stdout;
}

/** @param now seconds since 1970 */
export async function stockClient(rootFile: string, address: () => string, now: () => number) {
  const folder = await scratchFolder();
  const [key, roots, issuers] = [join(folder, "key.pem"), join(folder, "roots.pem"), join(folder, "issuers.pem")];
  await copyFile(rootFile, roots);
  await openssl("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out", [key]);
  const trustAt = (time: number): string[] => [
    "-no-CApath",
    "-no-CAstore",
    "-CAfile",
    roots,
    "-attime",
    `${Math.floor(time)}`,
  ];

  /** Repeats a request until the validator has a certificate and answers. */
  function request(operation: string, body = "", headers: readonly string[] = []): Promise<X509Certificate[]> {
    const first = `${body === "" ? "GET" : "POST"} /.well-known/est/${operation} HTTP/1.1`;
    const text = [
      first,
      "Host: localhost",
      "Connection: close",
      `Content-Length: ${body.length}`,
      ...headers,
      "",
      body,
    ].join("\r\n");
    const attempt = async (): Promise<X509Certificate[]> => {
      const words = "s_client -quiet -ignore_unexpected_eof -verify_return_error -verify_ip 127.0.0.1 -connect";
      const answer = await openssl(words, [address(), ...trustAt(now())], text);
      if (!answer.startsWith("HTTP/1.1 200")) throw new Error(answer);
      const content = answer.slice(answer.indexOf("\r\n\r\n")).trim();
      const printed = await openssl(
        "pkcs7 -print_certs",
        [],
        `-----BEGIN PKCS7-----\n${content}\n-----END PKCS7-----\n`,
      );
      return printed
        .split(/(?=-----BEGIN)/)
        .slice(1)
        .map((one) => new X509Certificate(one));
    };
    return retry(attempt, { attempts: 60, delayAfter: () => 2_000 });
  }

  return {
    authorities: () => request("cacerts"),
    /** Trusts only the newest root in `cacerts` from now on, and returns it. */
    async updateRoot(): Promise<X509Certificate> {
      const offered = (await request("cacerts")).filter((one) => one.verify(one.publicKey));
      const newest = offered.reduce((a, b) => (Date.parse(b.validTo) > Date.parse(a.validTo) ? b : a));
      await writeFile(roots, newest.toString());
      return newest;
    },
    /** Enrols, and verifies the certificate's chain just before its end. @returns its remaining days */
    async enrol(code: string): Promise<number> {
      const csr = (await openssl("req -new -subj /CN=stock -key", [key])).replace(/-----.*\n/g, "");
      const headers = ["Content-Type: application/pkcs10", `Authorization: Basic ${btoa(`x:${code}`)}`];
      const [certificate] = (await request("simpleenroll", csr, headers)) as [X509Certificate];
      await writeFile(issuers, (await request("cacerts")).join(""));
      const end = Date.parse(certificate.validTo) / 1000;
      await openssl("verify -untrusted", [issuers, ...trustAt(end - 1)], certificate.toString());
      return Math.round((end - now()) / 86_400);
    },
  };
}
