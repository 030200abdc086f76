/** The consent that scenarios give to permanent changes. test/e2e/confirmation.scenario.test.ts tests the commands without it. */

/** Commands that a scenario runs with `--yes`. Those that show something to check first are left to each test. */
const CONFIRMED = [
  "revoke",
  "device revoke",
  "fleet (erase-keys|hand-over|replace|tighten|token revoke)",
  "keys (delete|import)",
  "mesh (cancel-grant|certify|directory|dissolve|migrate|recover|rekey|remove|replace-registrar|revoke|succeed)",
  "mesh (issuer (add|end-overlap|revoke)|names (permit|share|withdraw)|root replace|root-crl|update-profile)",
  "shards (delegate|invalidate|limit|replace-master)",
  "validator (declare-compromise|exit|replace-tls-key)",
];
const GLOBAL_OPTIONS = "(--json |--(data|context|passphrase-file)[ =]\\S+ )*";
const IS_CONFIRMED = new RegExp(`^${GLOBAL_OPTIONS}(${CONFIRMED.join("|")})( |$)`);

/** Adds `--yes` to the words of a command that may make a permanent change. */
export function withConsent(words: readonly string[]): readonly string[] {
  return IS_CONFIRMED.test(words.join(" ")) && !words.includes("--yes") ? [...words, "--yes"] : words;
}
