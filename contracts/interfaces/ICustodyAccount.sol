// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";

/// @title Account whose owner is a key in custody
/// @notice Several custodians have shares of the BLS key, and no machine has the key. The account acts on its
/// signatures in three ways: programs verify them by {IERC1271-isValidSignature} in the nested form of ERC-7739, an
/// entry point of ERC-4337 sends user operations, and another account, the payer, submits calls with {executeSigned}.
///
/// A signature has 256 bytes: a point of G2 in the encoding of EIP-2537, over the 32 bytes of a hash.
interface ICustodyAccount {
    /// @notice The owner's key is infinity, not canonical, off the curve or outside its subgroup.
    error InvalidOwner();
    /// @notice The owner did not sign these calls for this payer, deadline and number `nonce`.
    error WrongOwnerSignature(uint256 nonce);
    /// @notice The signature for these calls expired at `deadline`.
    error SignedCallsExpired(uint256 deadline);

    /// @notice Executes, at most once, calls that the owner has signed for the sender of this transaction.
    /// @dev The signature names the sender. Other accounts could otherwise submit the calls with so little gas that
    /// only a part takes effect, or replay them after the payer's transaction failed.
    /// @param mode Execution mode of ERC-7821, for `execute`.
    /// @param executionData The encoded calls, as for `execute`.
    /// @param deadline Unix time after which the signature expires.
    /// @param signature The owner's signature over the EIP-712 hash of SignedCalls(address payer,bytes32 mode,bytes
    ///   executionData,uint256 nonce,uint256 deadline) in the domain of this account.
    function executeSigned(
        bytes32 mode,
        bytes calldata executionData,
        uint256 deadline,
        bytes calldata signature
    ) external;

    /// @notice The nonce that the next {executeSigned} call must be signed with.
    function signedCalls() external view returns (uint256);
    /// @notice The owner's key, which never changes: custodians can be replaced without a new key.
    function owner() external view returns (BLS12381.G1Point memory);
}
