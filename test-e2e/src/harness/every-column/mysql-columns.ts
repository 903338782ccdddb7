import type { ColumnKind } from './column-kind.ts'

const FLOAT_MOST = '3.40282e38'

const LARGE_DOC = `'["ä\\\\n\\\\"", -0.0, 1e3, 1e16, 1.5e300, 1e-7, 18446744073709551615, -9223372036854775808, {}, [], ""]'`

/** Every type and column option that MySQL and MariaDB share, each with an ordinary and an extreme value. */
const SHARED: readonly ColumnKind[] = [
  { name: 'tiny', sql: 'tinyint', values: ['1', '-128'] },
  { name: 'tiny_unsigned', sql: 'tinyint unsigned', values: ['1', '255'] },
  { name: 'flag', sql: 'boolean', values: ['true', 'false'] },
  { name: 'small', sql: 'smallint', values: ['1', '-32768'] },
  { name: 'small_unsigned', sql: 'smallint unsigned', values: ['1', '65535'] },
  { name: 'medium', sql: 'mediumint', values: ['1', '-8388608'] },
  { name: 'medium_unsigned', sql: 'mediumint unsigned', values: ['1', '16777215'] },
  { name: 'whole', sql: 'int', values: ['1', '-2147483648'] },
  { name: 'whole_unsigned', sql: 'int unsigned', values: ['1', '4294967295'] },
  { name: 'padded', sql: 'int(8) zerofill', values: ['1', '99999999'] },
  { name: 'big', sql: 'bigint', values: ['1', '-9223372036854775808'] },
  { name: 'big_unsigned', sql: 'bigint unsigned', values: ['1', '18446744073709551615'] },
  { name: 'price', sql: 'decimal(10,2)', values: ['12.50', '-99999999.99'] },
  { name: 'price_unsigned', sql: 'decimal(10,2) unsigned', values: ['12.50', '99999999.99'] },
  { name: 'wide', sql: 'decimal(65,30)', values: ['1.5', `-${'9'.repeat(35)}.${'9'.repeat(30)}`] },
  { name: 'single', sql: 'float', values: ['0.1', `-${FLOAT_MOST}`] },
  { name: 'single_digits', sql: 'float(7,2)', values: ['1.25', '-99999.99'] },
  { name: 'twice', sql: 'double', values: ['0.1', '-1.7976931348623157e308'] },
  { name: 'twice_digits', sql: 'double(10,3)', values: ['2.125', '-9999999.999'] },
  { name: 'year_only', sql: 'year', values: ['2024', '2155'] },
  { name: 'one_bit', sql: 'bit', values: ["b'1'", "b'0'"] },
  { name: 'ten_bits', sql: 'bit(10)', values: ["b'1000000001'", "b'0'"] },
  { name: 'many_bits', sql: 'bit(64)', values: ["b'101'", '18446744073709551615'] },
  { name: 'fixed', sql: 'char(5)', values: ["'ab'", "'é€😀'"] },
  { name: 'short', sql: 'varchar(20)', values: ["'a '", "'tab\\t, \\\\ back'"] },
  { name: 'latin', sql: 'varchar(20) CHARACTER SET latin1', values: ["'déjà'", "''"] },
  {
    name: 'utf16',
    sql: 'varchar(20) CHARACTER SET utf16',
    values: ["'ä😀'", "''"],
    created: 'CONVERT(utf16 USING utf8mb4)',
  },
  { name: 'tiny_text', sql: 'tinytext', values: ["'a'", "''"] },
  { name: 'normal_text', sql: 'text', values: ["'it''s'", "repeat('x', 60000)"] },
  { name: 'medium_text', sql: 'mediumtext', values: ["'a'", "repeat('y', 70000)"] },
  { name: 'long_text', sql: 'longtext', values: ["'a'", "'é€😀'"] },
  { name: 'fixed_bytes', sql: 'binary(5)', values: ["x'00ff'", "x'ffffffffff'"] },
  { name: 'short_bytes', sql: 'varbinary(20)', values: ["x'00ff5c27'", "''"] },
  { name: 'tiny_blob', sql: 'tinyblob', values: ["x'00ff'", "''"] },
  { name: 'normal_blob', sql: 'blob', values: ["x'00ff'", "''"] },
  { name: 'medium_blob', sql: 'mediumblob', values: ["x'00ff'", "''"] },
  { name: 'long_blob', sql: 'longblob', values: ["x'00ff'", "''"] },
  { name: 'feeling', sql: "enum('sad', 'it''s', 'a,b')", values: ["'a,b'", "'it''s'"] },
  { name: 'flavours', sql: "set('sweet', 'sour', 'hot')", values: ["'sweet,hot'", "''"] },
  { name: 'doc', sql: 'json', values: [`'{"b": 1, "a": [1.5, null, true, "x, : y"]}'`, LARGE_DOC] },
  { name: 'day', sql: 'date', values: ["'2024-02-29'", "'9999-12-31'"] },
  { name: 'old_day', sql: 'date', values: ["'1000-01-01'", "'0001-01-01'"] },
  { name: 'clock', sql: 'time', values: ["'12:34:56'", "'-838:59:59'"] },
  { name: 'clock_micros', sql: 'time(6)', values: ["'12:34:56.789012'", "'-00:00:00.000001'"] },
  { name: 'moment', sql: 'datetime', values: ["'2024-02-29 12:34:56'", "'9999-12-31 23:59:59'"] },
  {
    name: 'moment_micros',
    sql: 'datetime(6)',
    values: ["'2024-02-29 12:34:56.789012'", "'1000-01-01 00:00:00.000001'"],
  },
  { name: 'instant', sql: 'timestamp NULL', values: ["'2024-02-29 12:34:56'", "'1970-01-01 00:00:01'"] },
  {
    name: 'instant_micros',
    sql: 'timestamp(6) NULL',
    values: ["'2024-02-29 12:34:56.789012'", "'2038-01-19 03:14:07.999999'"],
  },
  {
    name: 'shape',
    sql: 'geometry',
    values: ["ST_GeomFromText('POINT(1 2)')", "ST_GeomFromText('LINESTRING(0 0, 1 1)')"],
  },
  {
    name: 'place',
    sql: 'point',
    values: ["ST_GeomFromText('POINT(1.5 -2)')", "ST_GeomFromText('POINT(1.5 -2)', 4326)"],
  },
  { name: 'way', sql: 'linestring', values: ["ST_GeomFromText('LINESTRING(0 0, 1 1)')", 'NULL'] },
  { name: 'area', sql: 'polygon', values: ["ST_GeomFromText('POLYGON((0 0, 1 0, 1 1, 0 0))')", 'NULL'] },
  { name: 'places', sql: 'multipoint', values: ["ST_GeomFromText('MULTIPOINT(0 0, 1 1)')", 'NULL'] },
  { name: 'ways', sql: 'multilinestring', values: ["ST_GeomFromText('MULTILINESTRING((0 0, 1 1))')", 'NULL'] },
  { name: 'areas', sql: 'multipolygon', values: ["ST_GeomFromText('MULTIPOLYGON(((0 0, 1 0, 1 1, 0 0)))')", 'NULL'] },
  { name: 'shapes', sql: 'geometrycollection', values: ["ST_GeomFromText('GEOMETRYCOLLECTION(POINT(1 2))')", 'NULL'] },
  { name: 'required', sql: "varchar(10) NOT NULL DEFAULT 'some'", values: ["'other'", 'DEFAULT'] },
  { name: 'before_renaming', renamed: 'after `renaming`', sql: 'int', values: ['1', '2'] },
  { name: 'computed', sql: 'int GENERATED ALWAYS AS (small + 1) STORED' },
  { name: 'seen_only', sql: 'int GENERATED ALWAYS AS (small + 2) VIRTUAL' },
  { name: 'hidden', sql: 'int INVISIBLE', values: ['1', '2'] },
]

export const MYSQL_COLUMNS: readonly ColumnKind[] = [
  ...SHARED,
  { name: 'hidden_computed', sql: 'int GENERATED ALWAYS AS (small + 3) VIRTUAL INVISIBLE' },
]

/** The columns for MariaDB, whose table also uses system versioning. */
export const MARIADB_COLUMNS: readonly ColumnKind[] = [
  ...SHARED,
  { name: 'compressed_text', sql: 'text COMPRESSED', values: ["repeat('é', 500)", "'a'"] },
  { name: 'compressed_short', sql: 'varchar(2000) COMPRESSED', values: ["repeat('xy', 500)", "''"] },
  { name: 'compressed_bytes', sql: 'varbinary(200) COMPRESSED', values: ["repeat(x'00ff', 90)", "x'00'"] },
  { name: 'compressed_blob', sql: 'longblob COMPRESSED', values: ["repeat(x'00ff', 90)", "''"] },
  {
    name: 'id_uuid',
    sql: 'uuid',
    values: ["'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", "'00000000-0000-0000-0000-000000000000'"],
  },
  { name: 'address', sql: 'inet6', values: ["'2001:db8::1'", "'::ffff:1.2.3.4'"] },
  { name: 'old_address', sql: 'inet4', values: ["'192.168.0.1'", "'0.0.0.0'"] },
  { name: 'hidden_computed', sql: 'int GENERATED ALWAYS AS (small + 3) VIRTUAL INVISIBLE' },
]
