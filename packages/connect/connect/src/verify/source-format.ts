import { isDecimal } from '../converters/decimal.ts'
import { parseExactly } from '../converters/long-numbers.ts'
import { anyJson, decodeValue } from '../converters/json-values.ts'
import { type Data, NOTHING, type SourceRecord } from '../record.ts'
import { fieldSchema, type Schema } from '../schema.ts'
import type { ConversionDeps } from '../tasks/conversion-deps.ts'
import type { WriterHeader } from '../tasks/source-conversion.ts'
import { transformed } from '../transforms/chain.ts'
import type { ConnectRecord, Fields } from '../transforms/transformation.ts'
import type { Cell, ComparedColumn, KeyedRow, OpenSourceTable, RowImage } from '../verifier.ts'
import type { TopicChange } from './comparison.ts'
import type { StoredRecord } from './topics.ts'
import { cellMaker, columnUncertainty, comparableType, type ValueForms } from './cells.ts'

/** The transformations and converters through which a source's records pass. */
export interface Conversion extends Pick<ConversionDeps, 'transforms'> {
  readonly converters: Pick<ConversionDeps['converters'], 'key' | 'value'>
  readonly writer?: WriterHeader | undefined
}

interface SourceFormatDeps extends Conversion {
  readonly forms: ValueForms
  /** Selects the keys whose records matter. By default, all do. */
  readonly wants?: ((key: string) => boolean) | undefined
}

interface Shape {
  readonly columns: readonly ComparedColumn[]
  readonly makers: readonly ((row: Fields) => Cell)[]
}

const MAX_KEY_SCHEMAS = 100
const CANNOT_FOLLOW = 'its transformations cannot be followed'

/**
 * Describes how one table's rows appear in its topic.
 *
 * Rows are passed through the connector's transformations and converters and decoded again, so that both sides of the
 * comparison lose the same information. The effect of the transformations is inferred from an example record.
 */
export class SourceFormat {
  readonly topic: string
  /** Whether deleting a row produces a record in the topic. */
  hasDeletions = false
  private readonly table: string
  private readonly deps: SourceFormatDeps
  private readonly example: SourceRecord
  private readonly isEnvelope: boolean
  /** The row schema before it passes through the converter. */
  private readonly rowSchema: Schema | null
  /** Fields that describe the change instead of the row, such as `__op`. */
  private metadata: ReadonlySet<string> = new Set()
  /** The schema of the keys in the topic, for each list of field names. */
  private readonly keySchemas = new Map<string, Schema | null>()
  private readonly shapes = new Map<string, Shape>()
  private bySchema = new WeakMap<Schema, Shape>()

  private constructor(table: string, deps: SourceFormatDeps, example: SourceRecord) {
    this.table = table
    this.deps = deps
    this.example = example
    const made = this.transform(example)
    if (made === null) throw new Error('the transformations leave out its records')
    if (made.key.value === null) throw new Error('its records have no key')
    const fields = made.value.schema?.fields ?? []
    this.topic = made.topic
    this.isEnvelope =
      fields.some(({ name }) => name === 'op') && fieldSchema(made.value.schema, 'after')?.type === 'struct'
    this.rowSchema = this.isEnvelope ? fieldSchema(made.value.schema, 'after') : made.value.schema
  }

  /** Whether transformations choose the topic, in which case other tables may share it. */
  get isRouted(): boolean {
    return this.topic !== this.example.topic
  }

  /** Rejects with the reason if the topic cannot be compared with the table. */
  static async of(table: string, open: OpenSourceTable, deps: SourceFormatDeps): Promise<SourceFormat> {
    const format = new SourceFormat(table, deps, open.example)
    await format.findMetadata()
    for (const record of open.deletion()) {
      const made = format.transform(record)
      if (made?.topic === format.topic && format.extractRow(made.value) === null) format.hasDeletions = true
    }
    return format
  }

  /** Converts a topic record to a row change, or null if it identifies no row. */
  async toChange({ topic, key, value, headers }: StoredRecord): Promise<Omit<TopicChange, 'at'> | 'unwanted' | null> {
    const { table, deps } = this
    const decoded = key === null ? NOTHING : await deps.converters.key.decode(topic, key, headers)
    const text = decoded.value === null ? null : this.keyText(decoded)
    if (text !== null && deps.wants?.(text) === false) return 'unwanted'
    const data = await deps.converters.value.decode(topic, value, headers)
    if (this.isEnvelope && toFields(data.value)['op'] === 't') return { change: { kind: 'truncate', table } }
    if (text === null) return null
    if (this.keySchemas.size < MAX_KEY_SCHEMAS)
      this.keySchemas.set(Object.keys(toFields(decoded.value)).join('\0'), decoded.schema)
    const row = this.extractRow(data)
    if (row === null) return { change: { kind: 'delete', table, key: text } }
    const change = { kind: 'write', table, key: text, row: this.toRowImage(row, null) } as const
    return { change, isForeign: !this.isOwn(headers, data) }
  }

  /** Whether a record names this connector as its writer. Those of Debezium and of earlier releases have no header. */
  private isOwn(headers: StoredRecord['headers'], { value }: Data): boolean {
    const { writer } = this.deps
    const named = headers.findLast(({ key }) => key === writer?.key)?.value
    if (writer !== undefined && named) return writer.raw.equals(named)
    const [source, own] = [value, this.example.value.value].map((event) => toFields(toFields(event)['source']))
    return source?.['name'] === own?.['name'] && source?.['db'] === own?.['db']
  }

  /** Converts a table row to the form in which a consumer would receive it. Returns null if `wants` rejects its key. */
  async toKeyedRow(record: SourceRecord, wants: (key: string) => boolean): Promise<KeyedRow | null> {
    const made = this.transform(record)
    if (made?.topic !== this.topic) throw new Error(`${CANNOT_FOLLOW}: the topic depends on the row or the change`)
    const key = this.keyText(await this.roundTrip('key', made.key))
    if (!wants(key)) return null
    const row = this.extractRow(await this.roundTrip('value', made.value))
    if (row === null) throw new Error(`${CANNOT_FOLLOW}: a row has a record without a value`)
    return {
      key,
      row: this.toRowImage(row, this.isEnvelope ? fieldSchema(made.value.schema, 'after') : made.value.schema),
    }
  }

  /**
   * Given a key as it appears in the topic, finds the original key from before the transformations and the converter.
   * Returns null if none is found.
   */
  async toSourceKey(key: string, open: OpenSourceTable): Promise<Data | null> {
    const values = Object.values(parseExactly(key) as Fields)
    const current = this.example.key?.schema ?? null
    const forms = [[current?.fields?.map(({ name }) => name).join('\0') ?? '', current] as const, ...this.keySchemas]
    // Try both encodings of decimals. A decoded key has plain digits if the converter keeps schemas, and Base64 if it
    // does not. The schemas of the topic's own keys serve for the rows from before a change of the table's key.
    for (const [names, schema] of forms)
      for (const hasDigits of [true, false])
        try {
          const fields = names.split('\0').map((name, at) => {
            const own = fieldSchema(schema, name)
            return [
              name,
              hasDigits && own !== null && isDecimal(own) ? values[at] : decodeValue(own, values[at]),
            ] as const
          })
          const candidate = { schema, value: Object.fromEntries(fields) }
          const [made] = open.deletion(candidate).flatMap((record) => this.transform(record) ?? [])
          if (made?.topic === this.topic && this.keyText(await this.roundTrip('key', made.key)) === key)
            return candidate
        } catch {
          // The values do not fit this form, so try the next.
        }
    return null
  }

  /** Keys with other field names, or another order of them, differ, as they do for compaction. */
  private keyText({ value }: Data): string {
    return anyJson(toFields(value))
  }

  private async findMetadata(): Promise<void> {
    const one = await this.toKeyedRow(this.example, () => true)
    const other = await this.toKeyedRow(asOtherChange(this.example), () => true)
    if (one === null || one.key !== other?.key) throw new Error(`${CANNOT_FOLLOW}: the key depends on the change`)
    const varying = one.row.columns.filter((_, at) => one.row.cells[at] !== other.row.cells[at])
    if (varying.length === one.row.columns.length)
      throw new Error(`${CANNOT_FOLLOW}: no field depends on the row alone`)
    this.metadata = new Set(varying.map(({ name }) => name))
    this.shapes.clear()
    this.bySchema = new WeakMap()
  }

  private transform({ topic, key = NOTHING, value, headers = [] }: SourceRecord): ConnectRecord | null {
    return transformed<ConnectRecord>(this.deps.transforms, { topic, key, value, headers })
  }

  private async roundTrip(part: 'key' | 'value', data: Data): Promise<Data> {
    const converter = this.deps.converters[part]
    const encoded = await converter.encode(this.topic, data)
    return converter.decode(this.topic, typeof encoded === 'string' ? Buffer.from(encoded) : encoded)
  }

  /** Extracts the row from a record value. Returns null for a delete. */
  private extractRow({ schema, value }: Data): Data | null {
    if (value === null || value === undefined) return null
    const fields = toFields(value)
    if (!this.isEnvelope || !('op' in fields)) return fields['__deleted'] === 'true' ? null : { schema, value: fields }
    const after = fields['after'] ?? null
    return after === null || fields['op'] === 'd' ? null : { schema: fieldSchema(schema, 'after'), value: after }
  }

  /**
   * Converts a row to comparable cells. For a row from the table, `before` is the schema that the row had before the
   * round trip through the converter.
   */
  private toRowImage(row: Data, before: Schema | null): RowImage {
    const schema = before ?? row.schema
    let shape = schema === null ? undefined : this.bySchema.get(schema)
    if (shape === undefined) {
      shape = this.getShape(row, before)
      if (schema !== null) this.bySchema.set(schema, shape)
    }
    return { columns: shape.columns, cells: shape.makers.map((make) => make(row.value as Fields)) }
  }

  private getShape({ schema, value }: Data, before: Schema | null): Shape {
    const names = Object.keys(value as Fields)
    const signature = schema === null && before === null ? names.join('\0') : anyJson([schema, before])
    const known = this.shapes.get(signature)
    if (known !== undefined) return known
    const fields = (schema?.fields ?? names.map((name) => ({ name, schema: null }))).filter(
      ({ name }) => !this.metadata.has(name),
    )
    const columns = fields.map(({ name, schema: own }): ComparedColumn => {
      const original = before?.fields?.find((field) => field.name === name)?.schema
      return {
        name,
        type: comparableType(own),
        ...(original !== undefined && { doubt: columnUncertainty(name, original, own) }),
      }
    })
    const makers = fields.map(({ name, schema: own }) => {
      const make = cellMaker(own, this.deps.forms, this.rowSchema?.fields?.find((field) => field.name === name)?.schema)
      return (row: Fields): Cell => make(row[name])
    })
    this.shapes.set(signature, { columns, makers })
    return { columns, makers }
  }
}

/**
 * Returns a value's fields, parsing the JSON that `StringConverter` writes for a struct. A scalar becomes a single
 * field.
 */
function toFields(value: unknown): Fields {
  if (typeof value === 'string' && /^\{".*\}$/s.test(value))
    try {
      return decodeValue(null, parseExactly(value)) as Fields
    } catch {
      return { value }
    }
  const isStruct = typeof value === 'object' && value !== null && !Array.isArray(value) && !ArrayBuffer.isView(value)
  return isStruct ? (value as Fields) : { value }
}

/** The fields that identify the table of a change. */
const TABLE_FIELDS: ReadonlySet<string> = new Set(['connector', 'name', 'db', 'schema', 'table', 'after'])

/** Returns a change event with the same row but different metadata. */
function asOtherChange(record: SourceRecord): SourceRecord {
  const { schema, value } = record.value
  const event = schema === null ? {} : (otherValue(schema, value, TABLE_FIELDS) as Fields)
  return { ...record, value: { schema, value: { ...event, op: 'u' } } }
}

function otherValue(schema: Schema, value: unknown, kept: ReadonlySet<string>): unknown {
  if (schema.type === 'struct') {
    const fields = (schema.fields ?? []).map(({ name, schema: own }) => {
      const old = (value as Fields | null)?.[name] ?? null
      return [name, kept.has(name) && value !== null ? old : otherValue(own, old, kept)]
    })
    return Object.fromEntries(fields)
  }
  if (schema.type === 'string' || isDecimal(schema)) return value === '1' ? '2' : '1'
  const others = { boolean: value !== true, bytes: Uint8Array.of(1), array: [], map: new Map() }
  return schema.type in others ? others[schema.type as keyof typeof others] : Number(value ?? 0) + 1
}
