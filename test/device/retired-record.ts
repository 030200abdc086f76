import type { Certificate } from "../../src/ca/core/certificate.js";
import type { RetiredCertificates } from "../../src/ca/core/renewed-certificate.js";
import { entryOfFacts } from "../../src/ca/node/record/certificate-log.js";
import { retiredCertificates } from "../../src/ca/node/record/retired-certificates.js";
import { END_OF_INDEXES } from "../../src/ca/record/entries.js";
import type { TestMesh } from "./mesh-fixture.js";

/** Gives the members of a re-keyed test mesh a record with one certificate, and the proof of its class. */
export function recordRetired(mesh: TestMesh, certificate: Certificate): RetiredCertificates {
  const retired = retiredCertificates({
    projection: mesh.projection(),
    certificates: { ofDevice: () => [entryOfFacts(certificate.index, { ...certificate, way: "own" })] },
    coverage: { recordReaches: END_OF_INDEXES },
    replication: { isPending: false },
    provenClassOf: () => certificate.deviceClass,
  });
  Object.assign(mesh.trust, { retired });
  return retired;
}
