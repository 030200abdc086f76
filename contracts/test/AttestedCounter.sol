// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {AttestedSessions} from "../AttestedSessions.sol";
import {IAnonymousCredentials} from "../interfaces/IAnonymousCredentials.sol";

/// @title A contract of another project that only attested machines may call
contract AttestedCounter is AttestedSessions {
    uint256 public count;

    constructor(IAnonymousCredentials credentials_, bytes32 policy_) AttestedSessions(credentials_, policy_) {}

    function increment() external onlyAttested {
        count++;
    }
}
