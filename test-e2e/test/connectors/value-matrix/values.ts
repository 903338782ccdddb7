// The column types of each database, and their values as SQL: those of the table with every column, and the ones that
// some record format cannot represent.
import type { DatabaseName } from '../../../src/harness/databases/connection.ts'
import { MARIADB_COLUMNS, MYSQL_COLUMNS } from '../../../src/harness/every-column/mysql-columns.ts'
import { POSTGRES_15_COLUMNS } from '../../../src/harness/every-column/postgres-columns.ts'

/** One value. It has its own row, so that its rejection hides no other value. */
export interface Cell {
  readonly id: number
  readonly column: string
  readonly type: string
  readonly sql: string
}

type Extremes = Readonly<Record<string, readonly string[]>>

const FLOATS = ['1234567', '12345.25', '16777215', '1.17549435e-38', '3.4028234e38']
const DOUBLES = ['0.30000000000000004', '5e-324', '1.7976931348623157e308', '9007199254740994', '1e21']
const TIMES = ['10:30:00', '00:01:00', '00:30:00', '00:00:00.001', '23:59:59.999999']
const TIMESTAMPS = ['2024-02-29 10:30:00', '1969-12-31 23:59:59.999', '1975-06-01 00:00:00', '0001-01-01 00:00:00']
const LAST = ['9999-12-31 23:59:59.999999', '290000-01-01 00:00:00.001', '294276-12-31 23:59:59.999999']

const POSTGRES: Extremes = {
  bigint: ['9007199254740993', '9223372036854775807'],
  'numeric(12,4)': ['NaN', '0', '0.0001'],
  'numeric(18,8)': ['1234567890.12345678', '0.00000001'],
  'numeric(60,20)': [`-${'9'.repeat(40)}.${'9'.repeat(20)}`],
  numeric: ['NaN', 'Infinity', '-Infinity', '1e100', '-1e-100'],
  real: [...FLOATS, '1e-45', 'Infinity'],
  'double precision': [...DOUBLES, 'NaN'],
  text: ['\\N', 'NULL', 'a\r\n"b"\u2028\uffff', '\ufeffa'],
  'bit(8)': ['10000001'],
  'bit(64)': ['1'.repeat(60) + '0010'],
  'varbit(8)': ['', '0', '11111111'],
  varbit: ['', '0010', '100000000011'],
  date: ['-infinity', '0001-01-01', '0001-12-31 BC', '1582-10-10', '10000-01-01'],
  time: TIMES,
  'time(3)': ['00:01:00', '24:00:00'],
  timestamp: [...TIMESTAMPS, ...LAST, '4713-01-01 00:00:00 BC', '-infinity'],
  'timestamp(3)': [...TIMESTAMPS, '294276-12-31 23:59:59.999'],
  timestamptz: [...TIMESTAMPS, ...LAST],
  interval: [
    '1 hour',
    '-00:00:00.000001',
    '1 day -01:02:03.4',
    '1 month',
    '178000000 years',
    '100000000 days 0.000001 s',
  ],
  jsonb: ['12345678901234567890.123456789', '"a"'],
  hstore: ['a=>1, b=>NULL, "c\\"d"=>"e, f"', ''],
  ltree: ['a.b'],
  point: ['(NaN,Infinity)', '(1e-300,0.30000000000000004)'],
  'integer[]': ['{{1,2},{3,4}}', '[0:1]={1,2}'],
  'text[]': ['{"{a}","\\\\"," "}'],
  'bit(10)[]': ['{1000000011}'],
  'money[]': ['{1234.5}'],
  'point[]': ['{"(1,2)"}'],
  'pair[]': ['{"(1,a)"}'],
  'positive[]': ['{1}'],
}

const MYSQL: Extremes = {
  boolean: ['2'],
  bigint: ['9007199254740993'],
  'bigint unsigned': ['9223372036854775807', '9223372036854775808'],
  'decimal(18,8)': ['1234567890.12345678', '0.00000001'],
  'decimal(65,0)': ['9'.repeat(65)],
  'decimal(8,2) zerofill': ['12.5', '0'],
  float: FLOATS,
  double: DOUBLES,
  year: ['0000', '1901'],
  text: ['a\\0b\\Z', '\ufeffa'],
  'varchar(20) CHARACTER SET latin1': ['€'],
  "enum('2', '1')": ['1'],
  date: ['0000-00-00', '2024-00-15', '2024-02-31', '1582-10-10'],
  time: ['838:59:59', '24:00:00', '-01:30:00', '596:31:23', '596:31:24'],
  'time(6)': [...TIMES, '-00:00:01.5', '800:00:00.000001'],
  datetime: ['0000-00-00 00:00:00'],
  'datetime(6)': [...TIMESTAMPS, '9999-12-31 23:59:59.999999'],
  'timestamp NULL': ['0000-00-00 00:00:00'],
}

/** Lists the values for a server, given its major version. */
export function listCells(name: DatabaseName, version: number): readonly Cell[] {
  const types = new Map<string, Set<string>>()
  const add = (type: string, values: readonly string[]): unknown =>
    types.set(type, new Set(['NULL', ...(types.get(type) ?? []), ...values]))
  for (const { sql, values } of { postgres: POSTGRES_15_COLUMNS, mysql: MYSQL_COLUMNS, mariadb: MARIADB_COLUMNS }[name])
    if (values !== undefined && !/DEFAULT|INVISIBLE|serial/.test(sql)) add(sql, values)
  for (const [type, texts] of Object.entries(name === 'postgres' ? POSTGRES : MYSQL))
    add(
      type,
      texts.map((text) => `'${text}'`),
    )
  add('integer DEFAULT 7', ['1'])
  if (name === 'postgres' && version < 15) types.delete('numeric(5,-2)')
  if (name === 'postgres' && version >= 17) add('interval', ["'infinity'", "'-infinity'"])
  if (name === 'mysql' && version >= 9) add('vector(3)', ["STRING_TO_VECTOR('[1,2,30]')", "STRING_TO_VECTOR('[0.1]')"])
  return [...types]
    .flatMap(([type, values], at) => Array.from(values, (sql) => ({ column: `c${at}_`, type, sql })))
    .map((cell, at) => ({ ...cell, id: at + 1 }))
}
