// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "./BLS12381.sol";

/// @title Proofs of possession of a Pointcheval-Sanders credential with keys in G1 (experimental)
/// @notice A proof is A | B | C (points of G2 in EIP-2537 encoding) | challenge | two responses. It is valid if A is
/// not infinity, the Schnorr proof shows a representation of B by A and the generator, and e(X + claim * Y, A) * e(Z,
/// B) * e(g1, C) = 1 (docs/protocol/anonymous-credentials.md).
library CredentialProof {
    /// @notice The issuers' public key: three points of G1.
    struct Key {
        BLS12381.G1Point x;
        BLS12381.G1Point y;
        BLS12381.G1Point z;
    }

    uint256 private constant LENGTH = 3 * 256 + 3 * 32;
    uint256 private constant ORDER = 0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001;

    uint256 private constant G2MSM = 0x0e;
    uint256 private constant PAIRING = 0x0f;
    // Eight times the prices of EIP-2537, as in {BLS12381}.
    uint256 private constant G2MSM_OF_THREE_GAS = 8 * 62_302;
    uint256 private constant PAIRING_OF_THREE_GAS = 8 * (37_700 + 3 * 32_600);

    bytes private constant G2_GENERATOR =
        hex"00000000000000000000000000000000024aa2b2f08f0a91260805272dc51051"
        hex"c6e47ad4fa403b02b4510b647ae3d1770bac0326a805bbefd48056c8c121bdb8"
        hex"0000000000000000000000000000000013e02b6052719f607dacd3a088274f65"
        hex"596bd0d09920b61ab5da61bbdc7f5049334cf11213945d57e5ac7d055d042b7e"
        hex"000000000000000000000000000000000ce5d527727d6e118cc9cdc6da2e351a"
        hex"adfd9baa8cbdd3a76d429a695160d12c923ac9cc3baca289e193548608b82801"
        hex"000000000000000000000000000000000606c4a02ea734cc32acd2b02bc28b99"
        hex"cb3e287e85a763af267492ab572e99ab3f370d275cec1da1aaa9075ff05f79be";

    /// @notice The public attribute of credentials for a policy and a period.
    function claimOf(bytes32 policy, uint64 period) internal pure returns (uint256) {
        return uint256(keccak256(abi.encodePacked("swarmkeep/credential-claim/v1", policy, period))) % ORDER;
    }

    /// @notice Whether `proof` shows a credential for `claim` under `key`, and was made for `context`.
    /// @dev False for a proof of any other form. Reverts only if the gas is too low, the precompiles are missing, or
    /// the key is invalid.
    function verify(Key memory key, uint256 claim, bytes32 context, bytes calldata proof) internal view returns (bool) {
        if (proof.length != LENGTH) return false;
        // With A at infinity the equation does not depend on X, and anyone could satisfy it.
        if (BLS12381.isInfinity(abi.decode(proof[:256], (BLS12381.G2Point)))) return false;
        return _knowsSecret(key, claim, context, proof) && _isSigned(key, claim, proof);
    }

    function _knowsSecret(
        Key memory key,
        uint256 claim,
        bytes32 context,
        bytes calldata proof
    ) private view returns (bool) {
        (uint256 challenge, uint256 ofSecret, uint256 ofMask) = abi.decode(proof[768:], (uint256, uint256, uint256));
        // Reject unreduced scalars: the precompile would reduce them, which would give each proof several encodings.
        if (ofSecret >= ORDER || ofMask >= ORDER) return false;
        bytes memory announced = _call(
            G2MSM,
            G2MSM_OF_THREE_GAS,
            abi.encodePacked(proof[:256], ofSecret, G2_GENERATOR, ofMask, proof[256:512], challenge)
        );
        if (announced.length == 0) return false;
        bytes memory transcript = abi.encodePacked(
            "swarmkeep/credential-proof/v1",
            keccak256(abi.encode(key)),
            claim,
            context,
            proof[:768],
            announced
        );
        return uint256(keccak256(transcript)) % ORDER == challenge;
    }

    function _isSigned(Key memory key, uint256 claim, bytes calldata proof) private view returns (bool) {
        BLS12381.G1Point[] memory points = new BLS12381.G1Point[](1);
        uint256[] memory scalars = new uint256[](1);
        (points[0], scalars[0]) = (key.y, claim);
        bytes memory pairs = bytes.concat(
            abi.encode(BLS12381.add(key.x, BLS12381.msm(points, scalars))),
            proof[:256],
            abi.encode(key.z),
            proof[256:512],
            abi.encode(BLS12381.generator()),
            proof[512:768]
        );
        return uint256(bytes32(_call(PAIRING, PAIRING_OF_THREE_GAS, pairs))) == 1;
    }

    /// @dev Returns no bytes if the precompile refuses its input. Both precompiles check that points are in the
    /// subgroup.
    function _call(uint256 precompile, uint256 budget, bytes memory input) private view returns (bytes memory output) {
        bool success;
        (success, output) = address(uint160(precompile)).staticcall{gas: budget}(input);
        if (success && output.length == 0) revert BLS12381.PrecompileMissing(precompile);
        // Under the 63/64 rule (EIP-150), so little gas remains only if the call received less than its budget.
        if (!success && gasleft() <= budget / 63) revert BLS12381.InsufficientGas(precompile, budget);
    }
}
