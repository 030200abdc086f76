// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {DeviceMessages, TestMesh} from "swarmkeep/testing/TestMesh.sol";

import {Readings} from "../contracts/Readings.sol";

/// @dev With forge-std, inherit from its `Test` instead.
interface IVm {
    function expectRevert(bytes calldata revertData) external;
}

contract ReadingsTest {
    IVm private constant VM = IVm(address(uint160(uint256(keccak256("hevm cheat code")))));

    TestMesh private swarm;
    Readings private readings;
    uint64 private meter;

    function setUp() public {
        swarm = new TestMesh();
        readings = new Readings(swarm.anchor(), "grp:local/meters");
        meter = swarm.addDevice("grp:local/meters");
    }

    function testFuzzStoresTheReading(uint256 value) public {
        readings.submit(swarm.sign(meter, address(readings), abi.encode(value)));
        (, uint256 stored) = readings.latest(meter);
        assert(stored == value);
    }

    function testRefusesARevokedDevice() public {
        swarm.revoke(meter);
        DeviceMessages.Message memory message = swarm.sign(meter, address(readings), abi.encode(42));
        VM.expectRevert(abi.encodeWithSelector(DeviceMessages.DeviceRevoked.selector, meter));
        readings.submit(message);
    }
}
