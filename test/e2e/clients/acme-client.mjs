// A program with the npm package acme-client at its defaults: `node acme-client.mjs order|change-key|revoke`, with the environment of
// cert-manager/main.go, NODE_EXTRA_CA_CERTS, and the package below SWARMKEEP_ACME_CLIENT.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

const { DIRECTORY, KEY_ID, HMAC_KEY, NAME, WEBROOT, FOLDER, SWARMKEEP_ACME_CLIENT } = process.env;
const acme = createRequire(join(SWARMKEEP_ACME_CLIENT, "index.js"))("acme-client");
const [keyFile, chainFile] = [join(FOLDER, "account.pem"), join(FOLDER, "chain.pem")];
if (!existsSync(keyFile)) writeFileSync(keyFile, await acme.crypto.createPrivateKey());
const client = new acme.Client({
  directoryUrl: DIRECTORY,
  accountKey: readFileSync(keyFile),
  externalAccountBinding: { kid: KEY_ID, hmacKey: HMAC_KEY },
});

if (process.argv[2] === "revoke") {
  await client.createAccount({ onlyReturnExisting: true });
  await client.revokeCertificate(readFileSync(chainFile));
} else if (process.argv[2] === "change-key") {
  const next = await acme.crypto.createPrivateEcdsaKey();
  await client.createAccount({ onlyReturnExisting: true });
  await client.updateAccountKey(next);
  writeFileSync(keyFile, next);
} else {
  const [, csr] = await acme.crypto.createCsr({ altNames: [NAME] });
  const chain = await client.auto({
    csr,
    email: "ops@example.test",
    termsOfServiceAgreed: true,
    // Its own check would ask this machine's name servers.
    skipChallengeVerification: true,
    challengeCreateFn: async (_, { token }, text) =>
      writeFileSync(join(WEBROOT, ".well-known/acme-challenge", token), text),
    challengeRemoveFn: async () => undefined,
  });
  writeFileSync(chainFile, chain);
}
