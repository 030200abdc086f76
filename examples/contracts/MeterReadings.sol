// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {DeviceMessages, ITrustAnchor} from "swarmkeep/contracts/libraries/DeviceMessages.sol";

/// @title Readings of meters: each is signed by a device that the swarm has certified and nobody has revoked
contract MeterReadings {
    struct Reading {
        uint64 time;
        uint256 value;
    }

    ITrustAnchor public immutable anchor;
    string public scope;
    mapping(uint64 device => Reading) public latest;

    event ReadingSubmitted(uint64 indexed device, uint64 time, uint256 value);
    error ReadingNotNewer(uint64 time, uint64 latest);

    constructor(ITrustAnchor anchor_, string memory scope_) {
        (anchor, scope) = (anchor_, scope_);
    }

    /// @notice Anyone may submit a reading, so that devices need no account. A replay is refused by its time.
    function submit(DeviceMessages.Message calldata message) external {
        uint64 device = DeviceMessages.verify(anchor, scope, message);
        if (message.signedAt <= latest[device].time) revert ReadingNotNewer(message.signedAt, latest[device].time);
        latest[device] = Reading(message.signedAt, abi.decode(message.content, (uint256)));
        emit ReadingSubmitted(device, message.signedAt, latest[device].value);
    }
}
