/** Reads the times of the certificate and the CRLs in a TLS folder, as other programs find them there. */
import { X509Certificate } from "node:crypto";
import { join } from "node:path";

import { parsePem } from "../../base/encoding/pem.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import { MAXIMUM_FILE_LENGTH } from "./tls-folder.js";

/** Seconds since 1970. */
export type Validity = Readonly<Record<"issued" | "expires", number>>;

const READERS = {
  "tls.crt"(text: string): Validity[] {
    const { validFrom, validTo } = new X509Certificate(text);
    return [{ issued: Date.parse(validFrom) / 1000, expires: Date.parse(validTo) / 1000 }];
  },
  // Returns only the times, since the other parts would keep the whole list in memory.
  "crl.pem": (text: string): Validity[] =>
    parsePem(text)
      .map(({ der }) => splitList(der))
      .map(({ issued, expires }) => ({ issued, expires })),
};
export type DatedFile = keyof typeof READERS;

/** Returns the files that expire unless the agent replaces them. @param crl see `TlsFolderOptions` */
export function datedFiles(crl: boolean | undefined): DatedFile[] {
  return crl === false ? ["tls.crt"] : ["tls.crt", "crl.pem"];
}

/** Returns the times of the leaf certificate, or of each CRL; none if the file is missing or unreadable. */
export function readValidities(folder: string, name: DatedFile): Promise<Validity[]> {
  return readLimited(join(folder, name), MAXIMUM_FILE_LENGTH)
    .then((bytes) => READERS[name](new TextDecoder().decode(bytes)))
    .catch(() => []);
}
