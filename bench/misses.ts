/** The reason for each missed goal. A test fails for a miss without one, and for a reason that no miss needs. */

export const MISSES: readonly (readonly [operations: RegExp, reason: string])[] = [
  [
    /^fleetCoresAt1M$/,
    "a client has to hear from f + 1 members in six hours, which takes eight TLS handshakes a day. Those and the renewals take about 0.5 cores together, and verifying devices under 0.1. The profile is flat",
  ],
  [
    /^shippedValidatorCores$/,
    "four fifths go into the clients' eight checks a day, each with a TLS handshake. Fewer checks would let f members hide news for over six hours. The value follows the host's speed: two other runs gave 0.26 and 0.36",
  ],
  [
    /^shippedHandoverMegabytes$/,
    "the row also counts what 100 gateways and the renewing agents fetch or repeat because of the new term, which has not been separated from the members' traffic. Another run, in which fewer renewals succeeded, gave 13 MB",
  ],
  [
    /^handoverOverSteady$/,
    "33 of 391 renewals failed or took over 5 s, while four validators, the chain and all agents shared two cores. The delay has not been profiled. Two other runs gave 0.97, and 0.59 beside other work",
  ],
  [
    /^agentFlash/,
    "TLS software reads only whole lists, so each new list replaces all of `crl.pem`, which has megabytes here. The data folder alone stays within the goal, so put the TLS folder in memory, as the drop-in `runtime-output.conf` does",
  ],
  [
    /^enrolOverHandshake$/,
    "besides making t handshakes, a device verifies each validator's certificate and signed answer, and waits for disk writes. When all run on one machine, the lower bound is `enrolWorkOverHandshake` divided by the number of cores",
  ],
  [
    /^x509IssuedOverCfssl/,
    "five signers and the combiner make 24 multiplications and the 30 subgroup checks that RFC 9591 requires, where cfssl signs once",
  ],
  [
    /^est(Busiest)?OverVault$/,
    "each of t members judges the request, computes a FROST share and writes a record, where Vault judges and signs once; no step takes more than a fifth of the time",
  ],
  [
    /^renewOverVault$/,
    "a renewal takes the work of an EST request, and also the check of a client certificate and t BLS signatures, so it stays below `estOverVault`",
  ],
  [
    /^p256TwinOverPlain$/,
    "a twin contains the signature of its original, and its nonce may not be dealt before that is known, so it adds two rounds and a verification at each signer; concurrent twins share requests, but this row has only one client for each validator",
  ],
  [
    /^(agent|validator)InstalledMegabytes$/,
    "there is one package for all roles, with the bundled command, the code of every part, its type declarations, the contracts' bindings and the manual",
  ],
  [
    /^firstStartSeconds$/,
    "the chain, the deployment and the key ceremony of seven validators share two cores. The row is one run, and has not been profiled",
  ],
  [
    /^overloadOverPeak$/,
    "each refused request still costs a TLS handshake and authentication, because the queue must know the fleet to treat fleets fairly. This limits the ratio to about 0.9",
  ],
  [
    /^mutualTlsHandshakesOverPlain$/,
    "the revocation check has to fetch each peer's certificate from Node. Even without a revocation check, Node's mutual TLS limits the ratio to about 0.91",
  ],
  [
    /^rebuildOverRoundTrip$/,
    "a loopback round trip is so short that verifying and decrypting the shards dominates, and the second holder runs on the same thread. The lower bound is 1",
  ],
  [
    /^explorerIndexOverGetLogs$/,
    "the explorer also fetches every block and receipt, and mostly waits for the node. The lower bound is `explorerWriteOverGetLogs`, which excludes that wait",
  ],
  [
    /^validatorResidentMegabytes$/,
    "Node 22 and the built-in modules that a validator uses take 63 MB before any of the validator's own code and data",
  ],
  [
    /^idleValidatorCpuPercent$/,
    "for each revocation head, a member sends and answers about 40 requests and flushes nine files to disk. The lower bound is `idleBareCpuPercent`",
  ],
  [
    /^idleValidatorCpuPercentPublic$/,
    "most of the time goes into renewing instance leases, which must be frequent to detect a running copy of a validator quickly. The lower bound, `idleBareCpuPercentPublic`, is itself above the goal",
  ],
  [
    /^restartRequests5Years$/,
    "the validator fetches the header of each of the 300 missed blocks, because only the header proves that the node has omitted none of the block's events",
  ],
  [
    /^custodySecp256k1SignOverFloor7of21$/,
    "each of the 13 signers computes shares for all the others, and the benchmark runs them on one thread. This curve also takes more processor time than P-256",
  ],
];

export function reasonForMiss(operation: string): string | undefined {
  return MISSES.find(([operations]) => operations.test(operation))?.[1];
}
