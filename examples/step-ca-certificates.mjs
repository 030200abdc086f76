// Prints the certificates in step-ca's default database as PEM, except those that expired more than DAYS ago.
// Usage: node step-ca-certificates.mjs FOLDER [DAYS]
//
// Badger stores each certificate as plain DER, so this searches its files and changes none. Stop step-ca first: it
// moves records between files. The output is unverified, and meant for `swarmkeep fleet provision --former-ca`.
import { X509Certificate } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

const VERSION_3 = Buffer.from("a003020102", "hex");
const [folder = ".", days = "7"] = process.argv.slice(2);
const oldest = Date.now() - Number(days) * 86_400_000;
const printed = new Set();

/** The version follows the headers of two SEQUENCEs, which have 7 or 8 bytes together. */
function certificateAround(bytes, version) {
  const start = version - (bytes[version - 3] === 0x30 ? 7 : 8);
  try {
    return new X509Certificate(bytes.subarray(start, start + 4 + bytes.readUInt16BE(start + 2)));
  } catch {
    return undefined;
  }
}

for (const name of readdirSync(folder).filter((one) => /\.(vlog|sst)$/.test(one))) {
  const bytes = readFileSync(join(folder, name));
  for (let at = bytes.indexOf(VERSION_3); at !== -1; at = bytes.indexOf(VERSION_3, at + 1)) {
    const certificate = certificateAround(bytes, at);
    if (!certificate || Date.parse(certificate.validTo) < oldest || printed.has(certificate.fingerprint256)) continue;
    printed.add(certificate.fingerprint256);
    process.stdout.write(certificate.toString());
  }
}
process.stderr.write(`${printed.size} certificates in ${folder}\n`);
process.exitCode = printed.size === 0 ? 1 : 0;
