/** Paths of the routes for shards (docs/protocol/http.md, section 1). Their bodies are in `messages.ts`. */
export const SHARD_PATH = {
  map: "/v1/shard-map",
  mapSign: "/v1/shard-map/sign",
  master: "/v1/shard-map/master",
  shards: "/v1/shards",
  signed: "/v1/shards/signed",
  delivery: "/v1/shards/deliver",
  sample: "/v1/shards/sample",
  rootRequest: "/v1/shards/request-root",
  rootRequests: "/v1/shards/root-requests",
  jointTerms: "/v1/joint-shards/terms",
  jointShard: "/v1/joint-shards/shard",
  jointEntry: "/v1/joint-shards/entry",
} as const;
