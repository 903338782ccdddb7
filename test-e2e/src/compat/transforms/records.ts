// Generates keys and values in the format of `JsonConverter`, which both implementations read.
import { type Draw, drawOf } from '../../../../packages/connect/connect/test/draw.ts'

/** A schema and a value. The value is JSON text, so that its numbers stay exact. */
export interface Sample {
  readonly schema: Readonly<Record<string, unknown>> | null
  readonly json: string
}

/** A schema with the JSON of its possible values. The first value also serves as the default. */
export type ColumnType = readonly [schema: Readonly<Record<string, unknown>>, ...values: string[]]

export const strings = (...texts: string[]): ColumnType => [
  { type: 'string' },
  ...texts.map((text) => JSON.stringify(text)),
]
const kafka = (type: string, name: string) => ({ type, name: `org.apache.kafka.connect.data.${name}`, version: 1 })
const debezium = (type: string, name: string) => ({ type, name: `io.debezium.time.${name}`, version: 1 })

export const INSTANTS = ['1700000000123', '0', '1735603199999', '951825600000', '1609459200000', '253402300799999']
export const INT32: ColumnType = [{ type: 'int32' }, '7', '0', '300', '2147483647']
export const BYTES: ColumnType = [{ type: 'bytes' }, '"AAH/"', '""']

export const TIMES: readonly ColumnType[] = [
  [{ type: 'int64' }, ...INSTANTS.slice(0, 5), '-1', '-1500', '1700000000'],
  [kafka('int64', 'Timestamp'), ...INSTANTS, '-1', '86400000'],
  [kafka('int32', 'Date'), '19000', '0', '-1'],
  [kafka('int32', 'Time'), '45296789', '0'],
  [debezium('int64', 'Timestamp'), ...INSTANTS],
  [debezium('int64', 'MicroTimestamp'), '1700000000123999', '1000'],
  [debezium('int64', 'NanoTimestamp'), '1700000000123999999'],
  [debezium('string', 'ZonedTimestamp'), '"2024-02-29T10:30:00.123456Z"'],
]

export const TYPES: readonly ColumnType[] = [
  strings('none', '', 'é 😀', 'true', 'TRUE', ' true', 'null'),
  strings('12', '-129', '+5', ' 7', '1.5', '1e3', '0x10', '1f', 'NaN', '-Infinity', '9007199254740993'),
  [{ type: 'boolean' }, 'true', 'false'],
  [{ type: 'int8' }, '1', '-128'],
  [{ type: 'int16', doc: 'A count.', parameters: { length: '5' } }, '256', '-32768'],
  INT32,
  [{ type: 'int64' }, '4294967296', '9223372036854775807', '-9007199254740993'],
  [{ type: 'float' }, '0.1', '-2.5', '2.5E-5'],
  [{ type: 'double' }, '0.5', '-1234.75', '1.0E-5', '1.0E30', '12345678.9'],
  BYTES,
  [{ ...kafka('bytes', 'Decimal'), parameters: { scale: '2' } }, '"BOI="', '"/w=="', '"AA=="', '"f/////////////8="'],
  [{ ...kafka('bytes', 'Decimal'), parameters: { scale: '8' } }, '"BOI="', '"AQ=="'],
  [{ type: 'array', items: { type: 'string', optional: true } }, '["x",null]', '[]'],
  [{ type: 'map', keys: { type: 'string' }, values: { type: 'int32' } }, '{"a":1}', '{}'],
  ...TIMES.slice(1, 4),
]

export const NAMES = ['a', 'b', 'c', 'a.b', 'constructor']

export function struct(fields: Readonly<Record<string, Sample>>, more: object = {}): Sample {
  const entries = Object.entries(fields)
  return {
    schema: { type: 'struct', fields: entries.map(([field, { schema }]) => ({ ...schema, field })), ...more },
    json: `{${entries.map(([name, { json }]) => `"${name}":${json}`).join()}}`,
  }
}

export const nulled = ({ schema }: Sample): Sample => ({
  schema: schema && { ...schema, optional: true },
  json: 'null',
})

export function serialize({ schema, json }: Sample): string | null {
  return schema === null && json === 'null' ? null : `{"schema":${JSON.stringify(schema)},"payload":${json}}`
}

export class Generator {
  private readonly draw: Draw

  constructor(seed: number) {
    this.draw = drawOf(seed)
  }

  oneIn(count: number): boolean {
    return this.draw(1, count) === 1
  }

  pick<T>(all: readonly T[]): T {
    return all[this.draw(0, all.length - 1)] as T
  }

  /** Returns one to three different items. */
  some<T>(all: readonly T[]): readonly T[] {
    return [...new Set(Array.from({ length: this.draw(1, 3) }, () => this.pick(all)))]
  }

  /** Gives each setting one of its values, or leaves it out. */
  optional(choices: Readonly<Record<string, readonly string[]>>, oneIn = 2): Record<string, string> {
    const chosen = Object.entries(choices).filter(() => this.oneIn(oneIn))
    return Object.fromEntries(chosen.map(([key, values]) => [key, this.pick(values)]))
  }

  required([schema, ...values]: ColumnType): Sample {
    return { schema, json: this.pick(values) }
  }

  /** Returns a value that may be optional, be null and have a default. */
  column(type: ColumnType = this.pick(TYPES)): Sample {
    const { schema, json } = this.required(type)
    const first: unknown = JSON.parse(type[1] as string)
    const hasDefault = this.oneIn(3) && !(Number(first) > Number.MAX_SAFE_INTEGER)
    const sample = { schema: { ...schema, optional: this.oneIn(2), ...(hasDefault && { default: first }) }, json }
    return this.oneIn(5) ? nulled(sample) : sample
  }

  row(depth = 2): Sample {
    const names = NAMES.filter((_, at) => (at < 3 ? !this.oneIn(8) : this.oneIn(6)))
    const fields = names.map(
      (name) => [name, depth > 0 && this.oneIn(6) ? this.row(depth - 1) : this.column()] as const,
    )
    const more = this.pick([{}, { optional: true }, { name: 'Row', version: 2, doc: 'A row.', parameters: { p: '1' } }])
    const row = struct(Object.fromEntries(fields), more)
    return this.oneIn(10) ? nulled(row) : row
  }

  /** Returns a change event with these columns, or one of the other records that a CDC source writes. */
  event(columns: Readonly<Record<string, Sample>>, operations: string): Sample {
    if (this.oneIn(10)) return { schema: null, json: 'null' }
    if (this.oneIn(20)) return this.row()
    const op = this.pick(operations.split(''))
    const text = (value: string): Sample => this.required(strings(value))
    const long = (json: string): Sample => ({ schema: { type: 'int64', optional: true }, json })
    const row = struct(columns, { name: 'shop.public.orders.Value', optional: true })
    const snapshot = this.column(strings('false', 'last'))
    const source = struct({ table: text('orders'), ts_ms: long('5'), lsn: long(this.pick(['9', 'null'])), snapshot })
    const transaction = struct(
      { id: text('tx'), total_order: long('2'), data_collection_order: long('1') },
      { optional: true },
    )
    const envelope = {
      before: 'ud'.includes(op) && !this.oneIn(8) ? row : nulled(row),
      after: 'cru'.includes(op) ? row : nulled(row),
      source,
      transaction: this.oneIn(3) ? nulled(transaction) : transaction,
      op: text(op),
      ts_ms: long('1700000000456'),
      ts_us: long('1700000000456789'),
    }
    if (op !== 'm') return struct(envelope, { name: 'shop.public.orders.Envelope' })
    const message = struct({ prefix: text('audit'), content: this.required(BYTES) })
    return struct(
      { op: text(op), ts_ms: envelope.ts_ms, source, message },
      { name: 'io.debezium.connector.postgresql.MessageValue' },
    )
  }
}
