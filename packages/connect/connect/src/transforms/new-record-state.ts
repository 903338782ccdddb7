import type { ConfigKeys, ConfigOf } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { type Data, type Header, isNull, isTombstone } from '../record.ts'
import { type Field, fieldSchema, OPTIONAL_STRING, type Schema, STRING } from '../schema.ts'
import {
  cacheBySchema,
  type ConnectRecord,
  type Fields,
  fieldValue,
  type TransformClass,
  withFields,
} from './transformation.ts'

const MODE = 'delete.tombstone.handling.mode'

const NEW_RECORD_STATE = {
  [MODE]: {
    type: 'STRING',
    default: null,
    oneOf: ['drop', 'tombstone', 'rewrite', 'rewrite-with-tombstone', 'delete-to-tombstone'],
    doc: 'How to handle a delete event and the tombstone after it: drop both, keep one tombstone, keep the deleted row with __deleted=true, or keep that and the tombstone. Default: tombstone.',
  },
  'drop.tombstones': { type: 'BOOLEAN', default: null, doc: 'Older form of delete.tombstone.handling.mode.' },
  'delete.handling.mode': {
    type: 'STRING',
    default: null,
    oneOf: ['drop', 'rewrite', 'none'],
    doc: 'Older form of delete.tombstone.handling.mode.',
  },
  'add.fields': {
    type: 'LIST',
    default: [],
    doc: 'Metadata to add to the value, such as op, table or source.ts_ms:when.',
  },
  'add.fields.prefix': { type: 'STRING', default: '__', doc: 'The prefix of the added fields.' },
  'add.headers': { type: 'LIST', default: [], doc: 'Metadata to add as headers.' },
  'add.headers.prefix': { type: 'STRING', default: '__', doc: 'The prefix of the added headers.' },
  'route.by.field': { type: 'STRING', default: null, doc: 'The column with the name of the topic.' },
  'replace.null.with.default': {
    type: 'BOOLEAN',
    default: false,
    doc: 'In the rewrite modes, write the default of a column instead of a null.',
  },
  'drop.fields.header.name': { type: 'STRING', default: null, doc: 'The header that lists the columns to drop.' },
  'drop.fields.from.key': { type: 'BOOLEAN', default: false, doc: 'Drop the listed columns from the key, too.' },
  'drop.fields.keep.schema.compatible': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Drop a listed column only if it is optional.',
  },
} as const satisfies ConfigKeys

type Config = ConfigOf<typeof NEW_RECORD_STATE>

/** What is done with deletions and tombstones. */
interface DeleteHandling {
  readonly keepsTombstones: boolean
  readonly ofDeletion: 'drop' | 'rewrite' | 'tombstone'
}

const MODES: Readonly<Record<NonNullable<Config[typeof MODE]>, DeleteHandling>> = {
  drop: { keepsTombstones: false, ofDeletion: 'drop' },
  tombstone: { keepsTombstones: false, ofDeletion: 'tombstone' },
  rewrite: { keepsTombstones: false, ofDeletion: 'rewrite' },
  'rewrite-with-tombstone': { keepsTombstones: true, ofDeletion: 'rewrite' },
  'delete-to-tombstone': { keepsTombstones: false, ofDeletion: 'tombstone' },
}

/** The same as `tombstone`, but no setting accepts that an event is lost. */
const BY_DEFAULT: DeleteHandling = { ...MODES.tombstone }

/** A part of the change event that is added to the row. */
interface Addition {
  /** The field's path in the change event, such as `op` or `source.lsn`. */
  readonly path: readonly string[]
  readonly name: string
}

/** Debezium's event flattening, which replaces a change event with the row's state after the change. */
export const newRecordState: TransformClass<typeof NEW_RECORD_STATE> = {
  name: 'ExtractNewRecordState',
  package: 'io.debezium.transforms',
  hasParts: false,
  config: NEW_RECORD_STATE,
  create(config) {
    const deletions = deleteHandling(config)
    const fields = parseAdditions(config['add.fields'], config['add.fields.prefix'])
    const headers = parseAdditions(config['add.headers'], config['add.headers.prefix'])
    const isMarked = deletions.ofDeletion === 'rewrite'
    const rowSchema = cacheBySchema((envelope) => extendedRow(envelope, fields, isMarked))
    const nullIsDefault = isMarked && config['replace.null.with.default']
    // A tombstone has no metadata, but its operation is known.
    const ofTombstone = headers
      .filter(({ path }) => path[0] === 'op')
      .map(({ name }) => ({ key: name, schema: STRING, value: 'd' }))
    return (record) => {
      const { schema, value } = record.value
      if (isTombstone(record))
        return deletions.keepsTombstones ? { ...record, headers: [...record.headers, ...ofTombstone] } : null
      if (schema === null || !isEnvelope(schema)) return record
      const event = value as Fields
      const isDeletion = event['op'] === 'd'
      if (deletions === BY_DEFAULT) checkFlattening(record, event['op'])
      // Drop truncate events, which have no row.
      if (event['op'] === 't') return null
      if (isDeletion && deletions.ofDeletion === 'drop') return null
      const withHeaders = {
        ...record,
        headers: [...record.headers, ...headers.map((addition) => toHeader(record.value, addition))],
      }
      const row = (isDeletion ? event['before'] : event['after']) as Fields | null
      const route = config['route.by.field'] === null ? null : row?.[config['route.by.field']]
      const topic = typeof route === 'string' ? route : record.topic
      if (isDeletion && deletions.ofDeletion === 'tombstone')
        return dropFields(
          { ...withHeaders, topic, value: { schema: fieldSchema(schema, 'after') as Schema, value: null } },
          config,
        )
      const extended: Record<string, unknown> = nullIsDefault ? withDefaults(schema, row) : { ...row }
      for (const addition of fields) extended[addition.name] = eventField(record.value, addition.path).value
      if (isMarked) extended['__deleted'] = String(isDeletion)
      return dropFields({ ...withHeaders, topic, value: { schema: rowSchema(schema), value: extended } }, config)
    }
  },
}

function deleteHandling(config: Config): DeleteHandling {
  const { 'delete.handling.mode': mode, 'drop.tombstones': isDropped } = config
  if (config[MODE] !== null) return MODES[config[MODE]]
  if (mode === null && isDropped === null) return BY_DEFAULT
  const ofDeletion = ({ drop: 'drop', rewrite: 'rewrite', none: 'tombstone' } as const)[mode ?? 'drop']
  return { keepsTombstones: isDropped === false, ofDeletion }
}

/** Throws if no flattened record can tell a sink which rows the event removes. */
function checkFlattening({ topic, key }: ConnectRecord, operation: unknown): void {
  if (operation !== 't' && !(isNull(key) && (operation === 'u' || operation === 'd'))) return
  const event = operation === 't' ? 'a truncate event' : 'an update or delete without a key'
  throw new DataError(
    `ExtractNewRecordState cannot flatten ${event} in ${topic}: sinks would keep the former rows. Bypass it for this topic with a predicate, or give the table a key. To append updates and drop the other events, set ${MODE}=tombstone.`,
  )
}

/** Drops the columns that the header `drop.fields.header.name` lists. */
function dropFields<R extends ConnectRecord>(record: R, config: Config): R {
  const names = record.headers.find(({ key }) => key === config['drop.fields.header.name'])?.value
  if (!Array.isArray(names)) return record
  const isKept = ({ name, schema }: Field): boolean =>
    !names.includes(name) || (config['drop.fields.keep.schema.compatible'] && schema.optional !== true)
  const narrow = (data: Data): Data => {
    if (data.schema?.fields === undefined || isNull(data)) return data
    const kept = data.schema.fields.filter(isKept)
    const value = Object.fromEntries(kept.map(({ name }) => [name, (data.value as Fields)[name]]))
    return { schema: withFields(data.schema, kept), value }
  }
  return {
    ...record,
    key: config['drop.fields.from.key'] ? narrow(record.key) : record.key,
    value: narrow(record.value),
  }
}

export function isEnvelope({ name = '' }: Schema): boolean {
  return name.endsWith('.Envelope') || name === 'Envelope'
}

function parseAdditions(list: readonly string[], prefix: string): readonly Addition[] {
  return list.map((entry) => {
    const [fieldPath = '', alias] = entry.split(':')
    const path = fieldPath.split('.')
    return { path: fullPath(path), name: prefix + (alias ?? path.join('_')) }
  })
}

const EVENT_FIELDS = new Set(['op', 'ts_ms', 'ts_us', 'ts_ns', 'before', 'after', 'source', 'transaction'])
const TRANSACTION_FIELDS = new Set(['id', 'total_order', 'data_collection_order'])

/** Adds the block that a short name such as `table` leaves out. */
function fullPath(path: readonly string[]): readonly string[] {
  const [first = ''] = path
  return EVENT_FIELDS.has(first) ? path : [TRANSACTION_FIELDS.has(first) ? 'transaction' : 'source', ...path]
}

/** Reads a field of the change event, with its schema. */
function eventField(event: Data, path: readonly string[]): Data {
  let at = event
  for (const name of path) {
    const schema = at.schema?.fields?.find((field) => field.name === name)?.schema ?? null
    at = { schema, value: (at.value as Fields | null)?.[name] ?? null }
  }
  return at
}

function toHeader(event: Data, { path, name }: Addition): Header {
  const { schema, value } = eventField(event, path)
  return { key: name, schema: schema === null ? OPTIONAL_STRING : optional(schema), value }
}

const optional = cacheBySchema((schema) => Object.freeze({ ...schema, optional: true }))

function extendedRow(envelope: Schema, additions: readonly Addition[], isMarked: boolean): Schema {
  const row = fieldSchema(envelope, 'after') as Schema
  const added = additions.map(({ path, name }): Field => {
    const { schema } = eventField({ schema: envelope, value: null }, path)
    return { name, schema: schema === null ? OPTIONAL_STRING : optional(schema) }
  })
  const marks = isMarked ? [{ name: '__deleted', schema: OPTIONAL_STRING }] : []
  const { optional: _, ...required } = withFields(row, [...(row.fields ?? []), ...added, ...marks])
  return Object.freeze(required)
}

function withDefaults(envelope: Schema, row: Fields | null): Fields {
  const { fields = [] } = fieldSchema(envelope, 'after') as Schema
  return Object.fromEntries(fields.map((field) => [field.name, fieldValue(row?.[field.name], field)]))
}
