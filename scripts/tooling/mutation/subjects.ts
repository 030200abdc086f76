/** The sources that `npm run mutate` changes, with their nearest tests. Both are patterns of paths. */
export const SUBJECTS: Readonly<Record<string, { readonly sources: string[]; readonly tests: string[] }>> = {
  issuance: {
    sources: [
      "src/ca/core/{issuance-rules,request-check}.ts",
      "src/ca/node/issuing/{pipeline,late-repeats,word-prover}.ts",
    ],
    tests: [
      "test/ca/core/{issuance*,periods,request}.{,medium.,slow.}test.ts",
      "test/ca/node/issuing/{issuing,pipeline,late-repeats,word-prover}.{,medium.,slow.}test.ts",
      "test/est/node/first-boot-codes.medium.test.ts",
    ],
  },
  verifiers: {
    sources: [
      "src/ca/core/{certificate,presentation,verify,required-scope,bundle,roots/*}.ts",
      "src/ca/core/{signed-message,verify-message,drl,head-mark,head-memory,grace}.ts",
    ],
    tests: [
      "test/ca/core/{certificate,verify,bundle,roots/*,succession,signed-message,drl,head-memory,head-model,grace}.{,medium.,slow.}test.ts",
    ],
  },
  proofs: {
    sources: ["src/ledger/{state-proof,trie-proof,block-header,receipts/*}.ts"],
    tests: ["test/ledger/{state-proof*,trie-proof,block-header,revocation-proofs,receipts/*}.{,medium.,slow.}test.ts"],
  },
};
