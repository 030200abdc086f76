// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {CredentialProof} from "../libraries/CredentialProof.sol";

/// @title Keys of anonymous credentials, and the verification of their presentations (experimental)
/// @notice A presentation shows that some machine of the mesh satisfies an appraisal policy in the current period, and
/// not which one. Each committee deals a key of its own; this contract decides which of several proposals it is. No
/// cryptographer has reviewed the scheme (docs/design/threat-model.md).
interface IAnonymousCredentials {
    /// @notice The newest key.
    /// @param number Its number, from 1; 0 before the first key.
    /// @param epoch Epoch of the committee that holds it.
    /// @param periodSeconds Length of a period, which never changes. Period p begins at Unix time p * periodSeconds.
    /// @param dealingsHash SHA-256 of the dealings from which members compute their shares.
    struct Newest {
        uint64 number;
        uint64 epoch;
        uint32 periodSeconds;
        bytes32 dealingsHash;
    }

    /// @notice The committee of `epoch` issues credentials under key `number` from now on.
    event CredentialKeySet(uint64 indexed number, uint64 indexed epoch, CredentialProof.Key key, bytes32 dealingsHash);

    /// @notice A period lasts 60 to 86,400 seconds, not `periodSeconds`.
    error InvalidPeriod(uint32 periodSeconds);
    /// @notice The next key for credentials has number `expected`, not `number`: another one was set first.
    error WrongCredentialKey(uint64 number, uint64 expected);
    /// @notice A point of the key for credentials is infinity or outside the subgroup.
    error InvalidCredentialKey();
    /// @notice Key `number` is unknown, or not valid in period `period`: obtain a new credential.
    error CredentialKeyNotInForce(uint64 number, uint64 period);
    /// @notice The presentation is not valid for this policy, contract, account and challenge in period `period`.
    error InvalidPresentation(uint64 period);

    /// @notice Sets the next key, which the swarm has signed for the current epoch. Anyone may call it.
    function setKey(
        uint64 number,
        CredentialProof.Key calldata key,
        bytes32 dealingsHash,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Reverts unless `presentation` was made with a credential for `policy` and the current period, for the
    /// calling contract on this chain, `sessionKey` and `challenge`. Nothing is recorded: the caller has to check that
    /// it deals with `sessionKey`, and to change `challenge` if a presentation must not be used twice.
    /// @param policy SHA-256 of the appraisal policy.
    /// @param presentation The key's number in 8 bytes, and the proof of 864 bytes.
    /// @return validUntil Unix time at which the period ends.
    function verify(
        bytes32 policy,
        address sessionKey,
        bytes32 challenge,
        bytes calldata presentation
    ) external view returns (uint64 validUntil);

    /// @notice The newest key.
    function newest() external view returns (Newest memory);
    /// @notice Key `number`; all zero if there is none.
    function keyOf(uint64 number) external view returns (CredentialProof.Key memory);
    /// @notice Whether key `number` is valid now. After a key is replaced or its committee leaves office, it stays
    /// valid until its credentials expire. Members issue credentials up to a quarter of a period in advance. A key
    /// is void once a later theft of the group keys is declared, and the newest one also after a dissolution.
    function isInForce(uint64 number) external view returns (bool);
}
