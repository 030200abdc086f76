// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {DeviceMessages, ITrustAnchor} from "swarmkeep/contracts/libraries/DeviceMessages.sol";

/// @title The latest reading of each certified device within a scope
contract Readings {
    struct Reading {
        uint64 time;
        uint256 value;
    }

    ITrustAnchor public immutable anchor;
    string public scope;
    mapping(uint64 device => Reading) public latest;

    event ReadingAccepted(uint64 indexed device, uint256 value);
    error ReadingNotNewer(uint64 time, uint64 latest);

    constructor(ITrustAnchor anchor_, string memory scope_) {
        (anchor, scope) = (anchor_, scope_);
    }

    /// @notice Any account may submit a reading, so that devices need no funds. A replay is refused by its time.
    function submit(DeviceMessages.Message calldata message) external {
        uint64 device = DeviceMessages.verifyWithin(anchor, scope, message);
        if (message.signedAt <= latest[device].time) revert ReadingNotNewer(message.signedAt, latest[device].time);
        uint256 value = abi.decode(message.content, (uint256));
        latest[device] = Reading(message.signedAt, value);
        emit ReadingAccepted(device, value);
    }
}
