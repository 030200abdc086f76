/** Checks of stakes, rewards and balances. */
import { type Place, addressOf } from "./place.js";
import { OPENING_BALANCE, type World } from "./world.js";

const sum = (amounts: readonly bigint[]): bigint => amounts.reduce((total, amount) => total + amount, 0n);

/** What an account has staked at a place. */
function stakedBy({ accepted }: World, account: string, { registry }: Place): bigint {
  const payments = accepted.filter(({ from, to }) => from === account && to === addressOf(registry));
  return sum(payments.map(({ value = 0n }) => value));
}

/** The contracts hold what their books say, and no honest validator has lost stake without a fault. */
export async function checkBooks(world: World, place: Place): Promise<void> {
  const { registry, rewards } = place;
  const expect = (what: string, found: bigint, expected: bigint) => {
    if (found !== expected)
      world.violate("money does not add up", `${what} at ${place.name}: ${found}, not ${expected}`);
  };
  const stakes = [];
  for (const account of await registry.candidates()) {
    const { stake } = await registry.validator(account);
    stakes.push(stake);
    const isBlameless = world.honest.validators.includes(account) && !world.atFault.has(account);
    if (isBlameless && stake !== 0n && stake < stakedBy(world, account, place) && world.isJudged(place)) {
      world.violate("honest stake is slashed", `at ${place.name}`);
    }
  }
  expect("the stakes", sum(stakes), await registry.totalStake());
  const balanceOf = (contract: { target: unknown }) => world.chain.balanceOf(addressOf(contract));
  expect("the registry's balance", await balanceOf(registry), sum(stakes) + (await registry.totalBurnt()));
  expect("the pool's balance", await balanceOf(rewards), (await rewards.totalOwed()) + (await rewards.unallotted()));
}

/** After everyone has withdrawn: no money has appeared or vanished, and every blameless validator has its own back. */
export async function checkBalances(world: World): Promise<void> {
  const { chain, accounts, places } = world;
  const contracts = places.flatMap(({ registry, rewards }) => [addressOf(registry), addressOf(rewards)]);
  const total = sum(await Promise.all([...accounts, ...contracts].map((account) => chain.balanceOf(account))));
  const opened = BigInt(accounts.length) * OPENING_BALANCE;
  if (total !== opened) world.violate("money does not add up", `all balances are ${total}, not ${opened}`);
  for (const place of world.homes.filter((home) => world.isJudged(home))) {
    let claimable = 0n;
    for (const account of accounts) claimable += await place.rewards.owed(account);
    if (claimable === (await chain.balanceOf(addressOf(place.rewards)))) continue;
    world.violate("money is stranded", `in the pool of ${place === world.home ? "the last" : "a former"} place`);
  }
  if (world.violations.size > 0 || !world.places.every((place) => world.isJudged(place))) return;
  for (const account of world.honest.validators.filter((one) => !world.atFault.has(one))) {
    const balance = await chain.balanceOf(account);
    if (balance < OPENING_BALANCE) world.violate("money does not add up", `${world.nameOf(account)} has ${balance}`);
  }
}
