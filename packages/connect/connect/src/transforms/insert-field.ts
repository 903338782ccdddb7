import type { ConfigKeys, ConfigOf } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { isNull } from '../record.ts'
import { type Field, OPTIONAL_STRING, type Schema, type SchemaType, STRING, TIMESTAMP } from '../schema.ts'
import {
  cacheBySchema,
  type ConnectRecord,
  fieldValue,
  KAFKA,
  NULL_IS_DEFAULT,
  onKeyOrValue,
  ownField,
  requireFields,
  type TransformClass,
  withFields,
} from './transformation.ts'

const SUFFIX = 'The field is optional unless the name ends in "!". A final "?" is dropped.'
const name = (doc: string) =>
  ({ type: 'STRING', default: null, importance: 'MEDIUM', doc: `${doc} ${SUFFIX}` }) as const

const INSERT_FIELD = {
  'topic.field': name('The field that receives the topic name.'),
  'partition.field': name('The field that receives the partition number.'),
  'offset.field': name('The field that receives the offset, which only records of sinks have.'),
  'timestamp.field': name('The field that receives the time of the record.'),
  'static.field': name('The field that receives static.value.'),
  'static.value': {
    type: 'STRING',
    default: null,
    importance: 'MEDIUM',
    doc: 'The text that every record gets in static.field.',
  },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

interface Insertion extends Field {
  readonly valueOf: (record: ConnectRecord) => unknown
}

export const insertField: TransformClass<typeof INSERT_FIELD> = {
  name: 'InsertField',
  package: KAFKA,
  hasParts: true,
  config: INSERT_FIELD,
  create(config, part) {
    const inserted = parseInsertions(config)
    const extended = cacheBySchema((schema) =>
      withFields(schema, [
        ...(schema.fields ?? []),
        ...inserted.map(({ name: field, schema: own }) => ({ name: field, schema: own })),
      ]),
    )
    return onKeyOrValue(part, (data, record) => {
      if (isNull(data)) return data
      const value: Record<string, unknown> = { ...requireFields(data, 'field insertion') }
      if (config['replace.null.with.default'])
        for (const field of data.schema?.fields ?? []) value[field.name] = fieldValue(value[field.name], field)
      for (const insertion of inserted)
        value[insertion.name] = insertion.valueOf(record) ?? ownField(value, insertion.name)
      return { schema: data.schema === null ? null : extended(data.schema), value }
    })
  },
}

function parseInsertions(config: ConfigOf<typeof INSERT_FIELD>): readonly Insertion[] {
  const one = (
    given: string | null,
    type: SchemaType,
    valueOf: Insertion['valueOf'],
    logical?: string,
  ): readonly Insertion[] => {
    if (given === null) return []
    const optional = !given.endsWith('!')
    const schema: Schema =
      type === 'string'
        ? optional
          ? OPTIONAL_STRING
          : STRING
        : { type, ...(optional && { optional }), ...(logical !== undefined && { name: logical, version: 1 }) }
    return [{ name: given.replace(/[!?]$/, ''), schema: Object.freeze(schema), valueOf }]
  }
  const inserted = [
    ...one(config['topic.field'], 'string', ({ topic }) => topic),
    ...one(config['partition.field'], 'int32', ({ partition }) => partition ?? null),
    ...one(config['offset.field'], 'int64', requireOffset),
    ...one(config['timestamp.field'], 'int64', ({ timestamp }) => timestamp ?? null, TIMESTAMP),
    ...one(config['static.field'], 'string', () => config['static.value']),
  ]
  if (inserted.length === 0) throw new Error('InsertField has nothing to insert. Set a field, such as topic.field.')
  if (config['static.field'] !== null && config['static.value'] === null)
    throw new Error('static.field has no value: set static.value')
  return inserted
}

function requireOffset({ offset }: ConnectRecord): number {
  if (offset === undefined)
    throw new DataError('Only records of a topic have an offset: offset.field is for sink connectors')
  return offset
}
