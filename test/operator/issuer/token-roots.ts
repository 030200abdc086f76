/** Program: adds and renews the issuer in the given folder, and accepts a company's chain, with both roots in SoftHSM's token `roots`. */
import { existsSync } from "node:fs";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";

import { pem } from "../../../src/base/encoding/pem.js";
import { createTokenSigner } from "../../../src/base/runtime/pkcs11.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { acceptCompanyChain } from "../../../src/operator/company/company-operator.js";
import { createCompanyRequest } from "../../../src/operator/company/company-request.js";
import { adoptRoot, createRootInToken, linkRootToToken, openRoot } from "../../../src/operator/mesh/root-ca.js";
import { OpensslCa } from "../company/openssl-ca.js";
import { operatorWorld } from "./operator-world.js";

const MODULES = ["/usr/lib/softhsm/libsofthsm2.so", "/usr/lib/x86_64-linux-gnu/softhsm/libsofthsm2.so"];
const place = (key: string) => ({ module: MODULES.find((path) => existsSync(path)) ?? "", token: "roots", key });
const folder = process.argv[2] as string;

let otherKey: unknown;
const world = await operatorWorld(folder, async (path) => {
  // The first root as `mesh init --external-root` has it: only its certificate.
  const elsewhere = join(folder, "elsewhere");
  await mkdir(elsewhere);
  await createRootInToken(elsewhere, place("first"), "First root", Math.floor(Date.now() / 1000));
  await adoptRoot(path, await readFile(join(elsewhere, "root.pem"), "utf8"));
  const sealer = await openSealer(join(path, "seal.json"), "passphrase", LIGHT_KDF);
  const external = await openRoot(path, sealer);
  await createTokenSigner(place("other"), process.env["SWARMKEEP_PIN"] as string, "P-256");
  otherKey = await linkRootToToken(path, external, place("other")).catch((error: { code: string }) => error.code);
  await linkRootToToken(path, external, place("first"));
  return openRoot(path, sealer);
});
await world.operator().add({ token: place("second") });
await world.operator().renew(true);
const work = { keeper: world.keeper, mesh: world.mesh(), now: world.state.now };
const company = await OpensslCa.create(folder, "P-256");
const signed = await company.sign(pem("CERTIFICATE REQUEST", await createCompanyRequest(work.keeper.root, work.mesh)));
const files = [{ name: "company.pem", content: Buffer.from(signed + company.certificate) }];
await acceptCompanyChain({ ...work, now: Math.floor(Date.now() / 1000) }, files);
process.stdout.write(JSON.stringify({ otherKey, issuers: world.served().issuers.map(({ number }) => number) }));
