// A new meter submits a reading, is revoked, and tries again. Needs a running `npx hardhat swarm`.
import { network } from "hardhat";
import { contractAudience, messageArgument } from "swarmkeep/contracts";
import { openDevice } from "swarmkeep/device";
import { exitWithError } from "swarmkeep/local";

import ReadingsModule from "../ignition/modules/Readings.js";

const { ethers, ignition, networkHelpers, swarmkeep } = await network.create();
const mesh = await swarmkeep.openLocalMesh().catch(exitWithError);
// Ignition returns the contract that it has already deployed on this chain.
const { readings } = await ignition.deploy(ReadingsModule);
const { chainId } = await ethers.provider.getNetwork();
const audience = contractAudience(chainId, await readings.getAddress());

const meter = await mesh.addDevice(`meter-${Date.now()}`, "meters");
const { agent } = await openDevice(meter.folder, meter.passphrase);
console.log(`${meter.name} has joined as device ${meter.index}.`);

// Any account can submit a device's reading.
const sender = ethers.Wallet.createRandom(ethers.provider);
await networkHelpers.setBalance(sender.address, ethers.WeiPerEther);

async function submit(value: number): Promise<void> {
  const content = ethers.getBytes(ethers.toBeHex(value, 32));
  const message = messageArgument(await agent.signMessage(content, { audience, offline: true }));
  // With a gas limit, a refused call is mined too. Hardhat's node then throws an error without the transaction's hash.
  const call = await readings.getFunction("submit").populateTransaction(message, { gasLimit: 1_000_000 });
  const signed = await sender.signTransaction(await sender.populateTransaction(call));
  const outcome = await ethers.provider.broadcastTransaction(signed).catch((error: unknown) => error);
  const receipt = await ethers.provider.getTransactionReceipt(ethers.keccak256(signed));
  if (receipt === null) throw outcome;
  const link = mesh.link(`/tx/${receipt.hash}`);
  console.log(`The reading ${value} is ${receipt.status === 1 ? "accepted" : "refused"}: ${link}`);
}

await submit(42);
await mesh.revoke(meter.index, "keyCompromise");
console.log(`${meter.name} is revoked.`);
await submit(43);
await agent.close();
