import { deserialize, serialize } from 'node:v8'
import type { Data, Field, Schema } from '@millrace/connect'
import { isSame } from './rows.ts'
import { TableRecords } from './table-records.ts'
import type { Row } from './types.ts'

/** The field that names the table in a source partition. */
export const KEYED = 'keys_of_table'

const MAX_SCHEMAS = 8

/**
 * Records the schemas that each table's record key has had. A converter can write a key's schema with it, so to
 * compaction the key of a row changes when its column gets a wider type or another default.
 */
export class KeySchemas {
  /** The schemas are serialized by V8, because a default can be a `bigint` or bytes. */
  readonly records: TableRecords<string>

  constructor(server: string) {
    this.records = new TableRecords(server, KEYED)
  }

  /** Null stands for records without a key. */
  of(table: string): readonly (Schema | null)[] {
    const text = this.records.all.get(table)
    return text === undefined ? [] : (deserialize(Buffer.from(text, 'base64')) as (Schema | null)[])
  }

  /** Records a schema. Returns whether it has other fields than all earlier keys, whose records it cannot replace. */
  add(table: string, schema: Schema | null): boolean {
    const known = this.of(table)
    if (known.some((other) => isSame(other, schema))) return false
    this.records.set(table, serialize([...known, schema].slice(-MAX_SCHEMAS)).toString('base64'))
    const former = known.filter((other) => other !== null).map(fieldNames)
    return schema !== null && former.length > 0 && !former.includes(fieldNames(schema))
  }
}

function fieldNames({ fields = [] }: Schema): string {
  return JSON.stringify(fields.map(({ name }) => name).toSorted())
}

/** Returns a key's field if a column with this schema can hold it. A key from the topic may have no schema. */
export function keyField(key: Data, field: string, column: Schema): unknown {
  const value = (key.value as Row)[field]
  const type =
    typeof value === 'string' ? 'string' : Number.isInteger(value) || typeof value === 'bigint' ? 'int64' : null
  const own: Schema | null = key.schema?.fields?.find(({ name }) => name === field)?.schema ?? (type && { type })
  return own !== null && canHold(column, own, value) ? value : undefined
}

/** Returns the same key in each other schema under which its row may have a record. */
export function equivalentKeys(key: Data, schemas: readonly (Schema | null)[]): readonly Data[] {
  const fields = key.schema?.fields ?? []
  const holds = (other: Field, at: number): boolean =>
    other.name === fields[at]?.name && canHold(other.schema, fields[at].schema, (key.value as Row)[other.name])
  return schemas
    .filter((schema) => schema?.fields?.length === fields.length && schema.fields.every(holds))
    .filter((schema) => !isSame(schema, key.schema))
    .map((schema) => ({ schema, value: key.value }))
}

function canHold(other: Schema, own: Schema, value: unknown): boolean {
  if (other.name !== own.name || other.parameters?.['scale'] !== own.parameters?.['scale']) return false
  if (other.type === own.type) return value !== null || other.optional === true
  const isInteger = value !== null && other.type.startsWith('int') && own.type.startsWith('int')
  return isInteger && BigInt.asIntN(Number(other.type.slice(3)), BigInt(value as number)) === BigInt(value as number)
}
