import { LANGUAGES, type SchemaType } from '../languages/language.ts'
import type { LoggedRecord, NewRecord } from '../topic/registry-log.ts'
import { encodeKey, type SchemaKey } from '../topic/schema-key.ts'
import { type Config, type Mode, storedConfig, storedMode } from './config.ts'
import { IdGaps } from './id-gaps.ts'
import { parseSubject, plainSubject } from './names.ts'
import { SchemaIndex } from './schema-index.ts'
import { validateReferences, type SchemaContent, type Version } from './stored-schema.ts'

/** A record of `_schemas` that could not be applied. */
export interface BrokenRecord {
  readonly offset: number
  readonly reason: string
  /** The schema ID in the record, if there is one. */
  readonly id?: number
  readonly subject?: string
}

const MAX_BROKEN = 1000

/**
 * The registry's in-memory state. It is built from the records of `_schemas`, and changes only when a record is
 * applied.
 */
export class RegistryState {
  readonly schemas = new SchemaIndex()
  readonly idGaps = new IdGaps()
  /** The configs by subject or context. The empty name is the default context. */
  readonly configs = new Map<string, Config>()
  readonly modes = new Map<string, Mode>()
  readonly namedContexts = new Set<string>()
  /** The records that could not be applied, listed for the operator. All other schemas are still served. */
  readonly broken: BrokenRecord[] = []
  /** The number of times that the state was reset because the topic was replaced. */
  restarts = 0
  /** The highest IDs stored in `NOOP` records, by the context in the record's key. */
  readonly recordedIds = new Map<string | null, Readonly<Record<string, unknown>>>()
  private readonly otherKeys = new Map<string, readonly Uint8Array[]>()
  private readonly report: (record: BrokenRecord) => void

  constructor(report: (record: BrokenRecord) => void) {
    this.report = report
  }

  readonly apply = (record: LoggedRecord): void => {
    try {
      this.rememberKey(record)
      this.applyValue(record, record.value as Record<string, unknown> | null)
    } catch (error) {
      const { id, subject } = (record.value ?? {}) as Readonly<Record<string, unknown>>
      const schema = typeof id === 'number' && typeof subject === 'string' ? { id, subject } : {}
      this.keepVersion(record.key)
      this.addBroken({ offset: record.offset, reason: (error as Error).message, ...schema })
    }
  }

  /** Resets the state after the topic was replaced. The new topic's records are applied next. */
  readonly restart = (): void => {
    this.restarts++
    this.schemas.clear()
    this.idGaps.clear()
    for (const known of [this.configs, this.modes, this.namedContexts, this.recordedIds, this.otherKeys]) known.clear()
    this.broken.length = 0
  }

  /** Implements `Preview` for the most common change, adding one version. Returns null for other changes. */
  readonly preview = (records: readonly NewRecord[], offset: number): (() => void) | null => {
    const [{ key, value } = { key: null, value: null }] = records
    if (records.length !== 1 || key === null || key instanceof Uint8Array || key.keytype !== 'SCHEMA') return null
    const { schemas } = this
    const { version } = key
    const subject = plainSubject(key.subject)
    if (value === null || version <= schemas.latestNumber(subject)) return null
    // Do not preview the replacement of a version, because that cannot be rolled back.
    if (schemas.referenced(subject, version) !== null || schemas.clearedVersions(subject).includes(version)) return null
    const { context } = parseSubject(subject)
    const highestId = schemas.highestId(context)
    this.applySchema({ subject, version, offset }, value as Record<string, unknown>)
    return () => {
      schemas.remove(subject, version)
      schemas.restoreHighestId(context, highestId)
    }
  }

  readonly markBroken = (offset: number, reason: string, key: SchemaKey | null): void => {
    if (key !== null) this.keepVersion(key)
    this.addBroken({ offset, reason })
  }

  /**
   * Reserves the version number of a broken record, so that a new registration cannot overwrite the record before an
   * operator repairs it.
   */
  private keepVersion(key: SchemaKey): void {
    if (key.keytype === 'SCHEMA') this.schemas.keepBroken(plainSubject(key.subject), key.version)
  }

  private addBroken(record: BrokenRecord): void {
    if (this.broken.length >= MAX_BROKEN) return
    this.broken.push(record)
    this.report(record)
  }

  /**
   * Returns every byte encoding that this key has in the topic. Old releases wrote the key's JSON members in a
   * different order. Each encoding needs its own tombstone, because compaction compares key bytes.
   */
  keysOf(key: SchemaKey): readonly (SchemaKey | Uint8Array)[] {
    return [key, ...(this.otherKeys.get(JSON.stringify(key)) ?? [])]
  }

  private rememberKey({ key: written, keyBytes, value }: LoggedRecord): void {
    const key = plainKey(written)
    if (Buffer.compare(keyBytes, encodeKey(key)) === 0) return
    const text = JSON.stringify(key)
    const others = (this.otherKeys.get(text) ?? []).filter((other) => Buffer.compare(other, keyBytes) !== 0)
    const known = value === null ? others : [...others, keyBytes]
    if (known.length === 0) this.otherKeys.delete(text)
    else this.otherKeys.set(text, known)
  }

  private applyValue({ key, offset }: LoggedRecord, value: Record<string, unknown> | null): void {
    switch (key.keytype) {
      case 'SCHEMA':
        return this.applySchema({ ...key, subject: plainSubject(key.subject), offset }, value)
      case 'DELETE_SUBJECT':
        if (value !== null) this.schemas.markDeleted(plainSubject(key.subject ?? ''), Number(value['version']))
        return
      case 'CLEAR_SUBJECT':
        if (value !== null) this.schemas.forgetDeleted(parseSubject(key.subject ?? ''))
        return
      case 'CONFIG':
        return replace(this.configs, key.subject, value === null ? null : storedConfig(value))
      case 'MODE':
        return replace(this.modes, key.subject, value === null ? null : storedMode(value['mode']))
      case 'CONTEXT':
        return this.applyContext(key.context, value !== null)
      case 'NOOP':
        if (key.restores === true) return this.idGaps.apply(value)
        return this.applyIds(key.context ?? null, (value?.['highestIds'] ?? {}) as Record<string, unknown>)
    }
  }

  private applyIds(owner: string | null, ids: Readonly<Record<string, unknown>>): void {
    this.recordedIds.set(owner, ids)
    for (const [context, id] of Object.entries(ids)) this.schemas.raiseHighestId(context, Number(id))
    if (owner !== null) this.schemas.forgetContext(owner)
  }

  private applyContext(context: string, exists: boolean): void {
    if (exists) {
      this.namedContexts.add(context)
      return
    }
    this.namedContexts.delete(context)
    this.schemas.forgetContext(context)
  }

  private applySchema(
    { subject, version, offset }: Pick<Version, 'subject' | 'version' | 'offset'>,
    value: Record<string, unknown> | null,
  ): void {
    if (value === null) return this.schemas.remove(subject, version)
    const { id, deleted, retained, meant } = value
    if (!Number.isSafeInteger(id)) throw new Error(`version ${version} of subject '${subject}' has no id`)
    if (retained === true)
      return this.schemas.retain({ subject, version, offset, deleted: true }, id as number, parseContent(value))
    // Reserve the ID first, so that it is not reused even if the rest of the record is invalid.
    this.schemas.raiseHighestId(parseSubject(subject).context, id as number)
    const entry = { subject, version, offset, deleted: deleted === true, ...(meant === true && { isMeant: true }) }
    this.schemas.put(entry, id as number, parseContent(value))
  }
}

function plainKey(key: SchemaKey): SchemaKey {
  if (!('subject' in key) || key.subject === null) return key
  const subject = plainSubject(key.subject)
  return key.keytype !== 'SCHEMA' && subject === '' ? { ...key, subject: null } : { ...key, subject }
}

function replace<T>(settings: Map<string, T>, subject: string | null, value: T | null): void {
  const name = plainSubject(subject ?? '')
  if (value === null) settings.delete(name)
  else settings.set(name, value)
}

/**
 * Parses a stored schema. Its metadata and rules are not validated, because they may have been written by another
 * registry with different validation.
 */
function parseContent(value: Record<string, unknown>): SchemaContent {
  const { schema, schemaType, references, metadata, ruleSet } = value
  if (typeof schema !== 'string') throw new Error('the record has no schema')
  const type = schemaType ?? 'AVRO'
  if (!Object.hasOwn(LANGUAGES, type as string)) throw new Error(`the type ${JSON.stringify(type)} is not known`)
  return {
    schemaType: type as SchemaType,
    schema,
    references: validateReferences(references ?? []),
    metadata: metadata ?? null,
    ruleSet: ruleSet ?? null,
  }
}
