"""Reads a file with programs that have nothing to do with Millrace, and prints what each of them sees as JSON."""
import datetime
import decimal
import json
import sys


def plain(value):
    if isinstance(value, (datetime.datetime, datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, decimal.Decimal):
        return f"decimal {value}"
    if isinstance(value, bytes):
        return f"bytes {value.hex()}"
    if isinstance(value, dict):
        return {str(key): plain(one) for key, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(one) for one in value]
    if isinstance(value, int) and abs(value) > 2**53:
        return f"int {value}"
    return value


path = sys.argv[1]
if path.endswith(".avro"):
    import fastavro

    with open(path, "rb") as file:
        seen = {"fastavro": [plain(row) for row in fastavro.reader(file)]}
else:
    import duckdb
    import pyarrow.parquet as parquet

    table = parquet.read_table(path)
    found = duckdb.connect(config={"autoinstall_known_extensions": "false"}).execute("select * from read_parquet(?)", [path])
    names = [column[0] for column in found.description]
    seen = {
        "pyarrow": [plain(row) for row in table.to_pylist(maps_as_pydicts="strict")],
        "duckdb": [plain(dict(zip(names, row))) for row in found.fetchall()],
        "types": {field.name: str(field.type) for field in table.schema},
    }
print(json.dumps(seen))
