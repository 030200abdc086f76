/** `swarmkeep mesh company ...`: the mesh as a subordinate of a company's CA. */
import type { Command } from "commander";

import { pem } from "../../base/encoding/pem.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { meshDomain, meshLabel } from "../../base/encoding/x509/x509-names.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { writeOutput } from "../../base/runtime/output.js";
import { NEEDED_PATH_LENGTH } from "../../ca/core/company/company-path.js";
import { COMPANY_FILE_BYTES } from "../../operator/company/company-checks.js";
import {
  type CompanyChange,
  type CompanyWork,
  acceptCompanyChain,
  removeCompanyChain,
} from "../../operator/company/company-operator.js";
import { fetchCompanyHistory, previousEnd } from "../../operator/company/company-ends.js";
import { companyReport, describeCompany, describePrevious } from "../../operator/company/company-report.js";
import { createCompanyRequest } from "../../operator/company/company-request.js";
import { expectInForce } from "../../operator/mesh/root-state.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withMesh } from "./issuer.js";

export function registerCompany(mesh: Command): void {
  const group = mesh
    .command("company")
    .description("put the mesh under a company's CA, for software that trusts only that");
  group
    .command("request")
    .description("write a certificate request (PKCS#10) for the company's CA to sign as a subordinate CA")
    .option("--out <file>", "file for the request, in PEM", "mesh.csr")
    .action(action(request));
  group
    .command("accept")
    .description("check the company's certificates, and have validators and devices present them")
    .argument("<file...>", "the signed certificate and all CAs above it, including the root, in PEM, DER or PKCS#7")
    .action(action((context, _options, ...files) => accept(context, files.flat())));
  group
    .command("remove")
    .description("have validators and devices stop presenting the company's certificates")
    .action(action(remove));
}

function withWork(context: CommandContext, run: (work: CompanyWork) => Promise<void>): Promise<void> {
  return withMesh(context, (keeper, mesh) => {
    expectInForce(keeper.root, { current: decodeX509Certificate(mesh.rootCertificate, "root") });
    return run({ keeper, mesh, now: seconds(systemClock) });
  });
}

function request(context: CommandContext, { out }: { readonly out: string }): Promise<void> {
  return withWork(context, async ({ keeper, mesh }) => {
    const [domain, { names = [] }] = [meshDomain(meshLabel(mesh.meshId)), await mesh.keys()];
    await writeOutput(out, pem("CERTIFICATE REQUEST", await createCompanyRequest(keeper.root, mesh)), PUBLIC_FILE);
    context.print(
      { file: out, pathLength: NEEDED_PATH_LENGTH, domain, names },
      [
        `request      ${out}`,
        `sign it as   a CA with keyCertSign, cRLSign and a path length of at least ${NEEDED_PATH_LENGTH}`,
        `names        constraints have to permit ${[domain, ...names].join(", ")}, URIs at ${domain}, and any subject`,
        "peers        prepare those with GnuTLS, which refuses the longer chain without the company's root: docs/operate/company-root.md",
        `next         ${context.next("mesh company accept")} CERTIFICATE.pem COMPANY-CAS.pem`,
      ].join("\n"),
    );
  });
}

async function printChange(
  context: CommandContext,
  { mesh, now }: CompanyWork,
  change: CompanyChange,
  last: string,
): Promise<void> {
  const { isChanged, members, failures } = change;
  const company = companyReport(change.company);
  const history = await fetchCompanyHistory(
    mesh,
    mesh.holders.filter(({ isInOffice }) => isInOffice),
  );
  const previousNotAfter = previousEnd(history, change.previous, now);
  const lines = [
    ...describeCompany(company),
    `validators   ${members} of ${mesh.quorum.n} in office have it${isChanged ? "" : "; nothing had to be signed"}`,
    ...failures.map((failure) => `not stored   ${failure}`),
    last,
    ...describePrevious(previousNotAfter, now),
  ];
  context.print({ company, previousNotAfter, changed: isChanged, members, failures }, lines.join("\n"));
}

async function accept(context: CommandContext, names: readonly string[]): Promise<void> {
  const files = await Promise.all(
    names.map(async (name) => ({ name, content: await readInput(name, COMPANY_FILE_BYTES) })),
  );
  await withWork(context, async (work) => {
    const clients =
      "clients      agents follow by themselves, ACME clients with their next certificate; EST: /.well-known/est/company/cacerts";
    await printChange(context, work, await acceptCompanyChain(work, files), clients);
  });
}

function remove(context: CommandContext): Promise<void> {
  return withWork(context, async (work) => {
    const next = "next         have the company revoke its certificate, since copies of the chain stay valid";
    await printChange(context, work, await removeCompanyChain(work), next);
  });
}
