// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../../contracts/libraries/BLS12381.sol";
import {Statements} from "../../contracts/libraries/Statements.sol";

/// @dev The cheatcodes for P-256, declared here so that a project needs no forge-std.
interface IP256Cheatcodes {
    function publicKeyP256(uint256 secret) external pure returns (uint256 x, uint256 y);
    function signP256(uint256 secret, bytes32 digest) external pure returns (bytes32 r, bytes32 s);
}

/// @title Signs with the keys of a {TestMesh}: BLS by the precompiles of EIP-2537, and ES256 by cheatcodes
library TestKeys {
    IP256Cheatcodes private constant CHEATCODES = IP256Cheatcodes(
        address(uint160(uint256(keccak256("hevm cheat code"))))
    );
    address private constant G2MSM = address(0x0e);
    /// @dev The order of P-256.
    uint256 private constant N = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551;

    /// @notice A secret key for either curve: not zero, and below both orders.
    function secretOf(bytes memory seed) internal pure returns (uint256) {
        return (uint256(keccak256(seed)) >> 8) + 1;
    }

    function groupKey(uint256 secret) internal view returns (BLS12381.G1Point memory) {
        BLS12381.G1Point[] memory points = new BLS12381.G1Point[](1);
        uint256[] memory scalars = new uint256[](1);
        (points[0], scalars[0]) = (BLS12381.generator(), secret);
        return BLS12381.msm(points, scalars);
    }

    function groupSignature(uint256 secret, bytes memory message) internal view returns (BLS12381.G2Point memory) {
        BLS12381.G2Point memory hashed = BLS12381.hashToG2(message, bytes(Statements.DST_SIGNATURE));
        (bool success, bytes memory product) = G2MSM.staticcall(abi.encode(hashed, secret));
        if (!success) revert BLS12381.PrecompileRefused(uint160(G2MSM));
        return abi.decode(product, (BLS12381.G2Point));
    }

    function deviceKey(uint256 secret) internal pure returns (bytes32, bytes32) {
        (uint256 x, uint256 y) = CHEATCODES.publicKeyP256(secret);
        return (bytes32(x), bytes32(y));
    }

    /// @dev Verifiers refuse an s above N / 2, which some versions of the cheatcode return.
    function deviceSignature(uint256 secret, bytes memory message) internal pure returns (bytes32 r, bytes32 s) {
        (r, s) = CHEATCODES.signP256(secret, sha256(message));
        if (uint256(s) > N / 2) s = bytes32(N - uint256(s));
    }
}
