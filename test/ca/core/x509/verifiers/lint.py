"""lint.py FILE...: prints the errors that pkilint finds by RFC 5280 in certificates and in files that end in .crl."""
import contextlib
import csv
import io
import sys

from pkilint.bin import lint_crl, lint_pkix_cert

for path in sys.argv[1:]:
    linter, options = (lint_crl, ["-t", "CRL", "-p", "PKIX"]) if path.endswith(".crl") else (lint_pkix_cert, [])
    with contextlib.redirect_stdout(io.StringIO()) as report:
        status = linter.main(["lint", "-s", "ERROR", "-f", "CSV", *options, path])
    codes = sorted({row["code"] for row in csv.DictReader(io.StringIO(report.getvalue()))})
    print(" ".join(codes) or ("unreadable" if status else "clean"))
