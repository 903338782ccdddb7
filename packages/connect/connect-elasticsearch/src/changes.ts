import { isJsonObject } from '@millrace/base'
import { isTombstone, isUnavailable, type Schema, type SinkRecord, timeOf } from '@millrace/connect'
import type { Config } from './config.ts'
import { type Document, DocumentFormat, documentId, InvalidRecordError } from './document.ts'
import type { Indices } from './indices.ts'
import type { OffsetIds } from './offset-ids.ts'
import { type Target, type Targets, writesStreams } from './targets.ts'
import { timestampVersion, type Version, versionAfter, type Versions } from './versions.ts'

/**
 * A write or delete of one document. One change can stand for several records, if the last record supersedes the
 * others.
 */
export interface Change {
  readonly target: Target
  /** The document ID, or null to let the server generate one. */
  readonly id: string | null
  /** The records that this change covers, in order. */
  readonly records: SinkRecord[]
  /** The bulk action. `index` replaces the whole document, and `update` replaces only the given fields. */
  readonly action: 'create' | 'index' | 'update' | 'delete'
  readonly document: Document
  /** The fields whose values the source did not send. They keep their stored values. */
  readonly kept: readonly string[]
  /** After a key change, the IDs of the documents to read the `kept` fields from, in order of preference. */
  readonly origins?: readonly string[]
  /**
   * The document version. The change is ignored if the stored document's version is higher. Null applies it
   * unconditionally.
   */
  readonly version: Version | null
  /** Whether the change applies only to the state that was read just before it. Partial updates have no versions. */
  readonly isConditional?: boolean
  /** That state, or null if the document did not exist. Absent if it could not be read. */
  readonly expected?: DocumentState | null
}

export interface DocumentState {
  readonly if_seq_no: number
  readonly if_primary_term: number
}

/** Identifies a document. */
export function documentPath({ target, id }: Pick<Change, 'target' | 'id'>): string {
  return `${target.name}/${id}`
}

/**
 * Combines two changes to one document if either makes the other redundant. Returns null if both must be sent. Fields
 * from the two changes are never mixed, because the server might reject one change and accept the other. The caller
 * must not use `first` afterwards.
 */
export function mergeChanges(first: Change, second: Change): Change | null {
  const { records } = first
  // Documents in a data stream are immutable, so a second `create` has no effect.
  const isNeedless = second.action === 'create' || isOlder(second, first)
  if (!isNeedless && !overwrites(second, first)) return null
  records.push(...second.records)
  if (isNeedless) return first
  const version = second.version && (versionAfter(second.version, first.version?.number ?? 0n) ?? second.version)
  return { ...second, records, version }
}

/**
 * Whether the first change has an older version than the second. Never true for offset-based versions, which always
 * arrive in order.
 */
export function isOlder({ version }: Change, { version: before }: Change): boolean {
  if (version === null || before === null || version.from === 'offsets') return false
  return versionAfter(version, before.number) === null
}

function overwrites(later: Change, earlier: Change): boolean {
  if (later.origins !== undefined || earlier.origins !== undefined) return false
  if (later.action === 'update') return earlier.action === 'update' && overwritesValue(later.document, earlier.document)
  return later.kept.every((name) => earlier.kept.includes(name))
}

/**
 * Whether a partial update with `later` overwrites all of `earlier`. The server merges objects field by field, and
 * replaces other values as a whole.
 */
function overwritesValue(later: unknown, earlier: unknown): boolean {
  if (!isJsonObject(later)) return true
  if (!isJsonObject(earlier)) return false
  return Object.keys(earlier).every((name) => Object.hasOwn(later, name) && overwritesValue(later[name], earlier[name]))
}

/**
 * Whether the change's missing fields must be read from the index before it is written. An `index` action replaces the
 * whole document, so it needs them. An `update` preserves existing fields, so it needs them only after a key change.
 */
export function needsFields({ action, kept, origins }: Change): boolean {
  return kept.length > 0 && (action === 'index' || origins !== undefined)
}

/** A tombstone that identifies no document. It is always skipped, because it has no data to lose. */
export class KeylessTombstoneError extends InvalidRecordError {
  constructor() {
    super(
      'The tombstone deletes no document, because it has no key or the sink ignores keys. To drop all tombstones, set behavior.on.null.values=ignore.',
    )
  }
}

interface ChangesDeps {
  readonly targets: Targets
  readonly indices: Indices
  readonly versions: Versions
  readonly ids: OffsetIds
}

/** Turns records into changes of documents. */
export class Changes {
  private readonly config: Config
  private readonly deps: ChangesDeps
  private readonly format: DocumentFormat

  constructor(config: Config, deps: ChangesDeps) {
    this.config = config
    this.deps = deps
    this.format = new DocumentFormat(config['compact.map.entries'])
  }

  /**
   * Converts a record to a change, or to null if it has no effect. Rejects with an `InvalidRecordError` if the record
   * cannot be converted to a document.
   */
  async fromRecord(record: SinkRecord): Promise<Change | null> {
    const target = this.deps.targets.of(record.topic)
    const isKeyed = this.isKeyed(target, record.topic)
    const parts = { target, records: [record], isConditional: isKeyed && this.config['write.method'] === 'upsert' }
    if (isTombstone(record)) {
      if (!this.deletes(record)) return null
      if (!isKeyed || record.key.value === null) throw new KeylessTombstoneError()
      await this.deps.indices.prepare(target, null)
      const id = documentId(record.key.value)
      return {
        ...parts,
        id,
        action: 'delete',
        document: {},
        kept: [],
        version: await this.resolveVersion(target, record),
      }
    }
    const keyId = isKeyed ? documentId(record.key.value) : null
    const usesOffset = !isKeyed && !this.generatesIds
    if (usesOffset) await this.deps.ids.identify(record)
    const { document, kept } = await this.buildDocument(target, record)
    const id = usesOffset ? await this.deps.ids.of(target, record) : keyId
    if (target.isStream)
      return { ...parts, id, action: 'create', document: this.withTimestamp(document, record), kept: [], version: null }
    if (this.config['write.method'] === 'upsert')
      return { ...parts, id, action: 'update', document, kept, version: null }
    return {
      ...parts,
      id,
      action: 'index',
      document,
      kept,
      version: isKeyed ? await this.resolveVersion(target, record) : null,
    }
  }

  private isKeyed({ isStream }: Target, topic: string): boolean {
    const { config } = this
    return !this.generatesIds && !(config['key.ignore'] ?? isStream) && !config['topic.key.ignore'].includes(topic)
  }

  private get generatesIds(): boolean {
    return this.config['use.autogenerated.ids'] && this.config['write.method'] === 'insert'
  }

  private deletes({ key }: SinkRecord): boolean {
    const behavior = this.config['behavior.on.null.values'] ?? (writesStreams(this.config) ? 'fail' : 'delete')
    if (behavior === 'fail')
      throw new InvalidRecordError(
        `The record ${key.value === null ? 'has no value' : 'deletes its key'}. Set behavior.on.null.values to delete or ignore.`,
      )
    return behavior === 'delete'
  }

  private async buildDocument(
    target: Target,
    { topic, value }: SinkRecord,
  ): Promise<Pick<Change, 'document' | 'kept'>> {
    const isPlain = this.config['schema.ignore'] || this.config['topic.schema.ignore'].includes(topic)
    await this.deps.indices.prepare(target, isPlain ? null : value.schema)
    const all = this.format.toDocument(value, isPlain ? null : this.deps.indices.propertiesOf(target))
    const fields = value.value as Readonly<Record<string, unknown>>
    const kept = Object.keys(all).filter(
      (name) => isUnavailable(fields[name]) && !isNested(value.schema, name, fields[name]),
    )
    if (kept.length === 0) return { document: all, kept }
    return { document: Object.fromEntries(Object.entries(all).filter(([name]) => !kept.includes(name))), kept }
  }

  /** Adds the timestamp that data streams require in every document. */
  private withTimestamp(document: Document, { timestamp, value }: SinkRecord): Document {
    const fields = this.config['data.stream.timestamp.field']
    if (fields.length === 0) return { ...document, '@timestamp': timestamp }
    const field = fields.find((name) => name in document)
    if (field === undefined) return document
    // Use the schema to convert a numeric timestamp to milliseconds, which the server expects. The field may count days
    // or microseconds.
    const schema = value.schema?.fields?.find(({ name }) => name === field)?.schema
    const ms = typeof document[field] === 'string' ? null : timeOf(schema, (value.value as Document)[field])
    return { ...document, '@timestamp': ms ?? document[field] }
  }

  private async resolveVersion(target: Target, record: SinkRecord): Promise<Version | null> {
    const { 'external.version.header': name, 'write.method': method } = this.config
    if (method === 'upsert') return null
    if (name !== '') return { number: readNumber(record, name), from: 'header' }
    // Switch before any conflict, because the next task cannot know that documents have the offsets of lost records.
    if (record.reusesOffset === true) await this.deps.versions.useTimestamps(target)
    const from = await this.deps.versions.versionKind(target, record.source.topic)
    return { number: from === 'offsets' ? BigInt(record.offset) : timestampVersion(record), from }
  }
}

function readNumber({ headers }: SinkRecord, name: string): bigint {
  const value = headers.findLast(({ key }) => key === name)?.value
  const text = value instanceof Uint8Array ? Buffer.from(value).toString() : String(value)
  if (/^\d+$/.test(text)) return BigInt(text)
  throw new InvalidRecordError(`The header ${name}, which is the version of the document, is not an integer.`)
}

/** Whether a field is a nested document, in which individual subfields may be unavailable. */
function isNested(schema: Schema | null, name: string, value: unknown): boolean {
  if (typeof value !== 'object' || Array.isArray(value) || value instanceof Uint8Array || value instanceof Map)
    return false
  const type = schema?.fields?.find((field) => field.name === name)?.schema.name
  return type?.startsWith('io.debezium.data.') !== true
}
