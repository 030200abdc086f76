// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {DeviceMessages, ITrustAnchor} from "swarmkeep/contracts/libraries/DeviceMessages.sol";

/// @title Alarms of certified devices: each counts once, and only while it is recent
contract Alarms {
    uint256 public constant MAXIMUM_AGE = 10 minutes;

    ITrustAnchor public immutable anchor;
    string public scope;
    mapping(uint64 device => mapping(bytes16 id => bool)) public isRaised;

    event AlarmRaised(uint64 indexed device, string text);
    error AlarmRepeated(bytes16 id);
    error AlarmTooOld(uint64 signedAt);

    constructor(ITrustAnchor anchor_, string memory scope_) {
        (anchor, scope) = (anchor_, scope_);
    }

    /// @notice Any account may submit an alarm, so that devices need no funds.
    function raise(DeviceMessages.Message calldata message) external {
        uint64 device = DeviceMessages.verify(anchor, scope, message);
        if (message.signedAt + MAXIMUM_AGE < block.timestamp) revert AlarmTooOld(message.signedAt);
        if (isRaised[device][message.id]) revert AlarmRepeated(message.id);
        isRaised[device][message.id] = true;
        emit AlarmRaised(device, string(message.content));
    }
}
