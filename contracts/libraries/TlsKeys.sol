// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {P256Signature} from "./P256Signature.sol";

/// @notice A member's P-256 TLS key with its proof of possession.
/// @param x Coordinate of the public key.
/// @param y Coordinate of the public key.
/// @param r Half of the key's ECDSA signature with SHA-256 over the 32-byte digest of the TlsPossession statement.
/// @param s The other half, at most N / 2.
struct TlsKey {
    bytes32 x;
    bytes32 y;
    bytes32 r;
    bytes32 s;
}

using TlsKeys for TlsKey global;

/// @title TLS keys of members: pins and proofs of possession
/// @notice Pins are public from the first handshake on. Without a proof, a stranger could register a pin first, and
/// evidence signed by the key would accuse the stranger.
library TlsKeys {
    /// @dev DER of an uncompressed P-256 SubjectPublicKeyInfo before x and y (RFC 5480, section 2).
    bytes27 private constant SPKI_PREFIX = hex"3059301306072a8648ce3d020106082a8648ce3d03010703420004";

    /// @notice SHA-256 of the key's SubjectPublicKeyInfo, as in RFC 7469, section 2.4.
    function pin(TlsKey calldata key) internal pure returns (bytes32) {
        return pinOf(key.x, key.y);
    }

    /// @notice Computes the {pin} of a key from its coordinates.
    function pinOf(bytes32 x, bytes32 y) internal pure returns (bytes32) {
        return sha256(abi.encodePacked(SPKI_PREFIX, x, y));
    }

    /// @notice Whether the key signed `digest`, the 32 bytes of a statement.
    function signed(TlsKey calldata key, bytes32 digest) internal view returns (bool) {
        return P256Signature.verify(digest, key.r, key.s, key.x, key.y);
    }
}
