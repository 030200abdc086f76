// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IAnonymousCredentials} from "./interfaces/IAnonymousCredentials.sol";

/// @title Admits accounts of machines that satisfy an appraisal policy, without learning which machines (experimental)
/// @notice Inherit from it and mark functions with {onlyAttested}. One machine can have any number of accounts
/// admitted, so this is no basis for votes or quotas.
contract AttestedSessions {
    /// @notice The mesh's contract for anonymous credentials, which its mesh file names.
    IAnonymousCredentials public immutable credentials;
    /// @notice SHA-256 of the appraisal policy.
    bytes32 public immutable policy;
    /// @notice Unix time at which the admission of an account ends; 0 if it never had one.
    mapping(address sessionKey => uint64 time) public admittedUntil;

    /// @notice A machine that satisfies the policy has named `sessionKey` as its account.
    event SessionAdmitted(address indexed sessionKey, uint64 until);

    /// @notice `account` is not admitted in this period: submit a presentation for it.
    error SessionNotAdmitted(address account);

    constructor(IAnonymousCredentials credentials_, bytes32 policy_) {
        credentials = credentials_;
        policy = policy_;
    }

    modifier onlyAttested() {
        if (block.timestamp >= admittedUntil[msg.sender]) revert SessionNotAdmitted(msg.sender);
        _;
    }

    /// @notice Admits `sessionKey` until the end of the period. Anyone may call it, so that a relay can pay instead of
    /// an account that identifies the machine. It needs no challenge, since a repetition changes nothing.
    function admit(address sessionKey, bytes calldata presentation) external {
        uint64 until = credentials.verify(policy, sessionKey, 0, presentation);
        admittedUntil[sessionKey] = until;
        emit SessionAdmitted(sessionKey, until);
    }
}
