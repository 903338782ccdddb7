import { isRetriable } from '@millrace/base'
import type { ConsumedRecord, Format, FormatContext } from '@millrace/client'
import { type RecordValue, RegistryError, type SchemaRegistry, type SchemaType } from '@millrace/registry'
import { type SchemaKey, schemaKeyOf } from '@millrace/registry/internal'

/** A key or value, as decoded with a schema. */
export type SchemaResult = {
  /** The schema's ID or GUID, or null if the record does not refer to a schema. */
  readonly schema: SchemaKey | null
  /** The schema's type, or null if the schema is unknown. */
  readonly type: SchemaType | null
} & ({ readonly value: RecordValue; readonly error: null } | { readonly error: string })

/** The result of looking up a schema. `isUnknown` means that the registry has no schema with this ID or GUID. */
type SchemaLookup =
  | { readonly type: SchemaType; readonly isOnlyForValues: boolean }
  | { readonly missing: string; readonly isUnknown: boolean; readonly denial?: RegistryError }

/**
 * Lookups stop after this many unknown schema IDs, because plain binary data can appear to have a different ID in every
 * record. Each topic has separate limits for data of 8 bytes, 16 bytes and any other length.
 */
const MAX_MISSING = 200
/** How long a failed lookup is cached. The schema may be imported later, or access to it granted. */
const REFETCH_MS = 60_000

/**
 * The byte lengths of a 64-bit integer and a UUID. If such a value starts with a zero byte, it can be mistaken for data
 * with a schema ID. This affects all integers from 2^24 to 2^56.
 */
const BINARY_LENGTHS: readonly number[] = [8, 16]

/** A schema, and a record that names it. */
interface SchemaUse {
  readonly schema: SchemaKey
  readonly record: ConsumedRecord
}

interface SchemaDecoderOptions {
  readonly registry: SchemaRegistry | null
  readonly part: FormatContext['part']
  /** The schema type that every record must have, or null to accept any type. */
  readonly type: SchemaType | null
  readonly bytesWithLength: boolean
  readonly onForbidden: 'throw' | 'report'
}

/** Decodes keys or values with the schemas of a registry. An error is returned as part of the result. */
export class SchemaDecoder {
  private readonly options: SchemaDecoderOptions
  private readonly format: Format<RecordValue> | null
  /** The cached lookups, by `cacheKey`. */
  private readonly lookups = new Map<string, SchemaLookup>()
  /** The time of the last lookup of each missing schema. */
  private readonly missing = new Map<string, number>()
  /**
   * The cache keys of the missing schemas, grouped by topic and by the length of the data: 8 bytes, 16 bytes or any
   * other. See `missingOfSimilar`.
   */
  private readonly missingByKind = new Map<string, Set<string>>()
  /** Why the last request to the registry failed. */
  private failure: string | null = null

  constructor(options: SchemaDecoderOptions) {
    const { registry, type, bytesWithLength } = options
    this.options = options
    this.format =
      registry?.values({
        subjectNameStrategy: topicSubject,
        bytesWithLength,
        checkPatterns: false,
        ...(type !== null && { type }),
      }) ?? null
  }

  /**
   * Loads the records' schemas that are not cached yet. Returns undefined if there is nothing to load. Rejects only if
   * the registry is unavailable or denies access.
   */
  prepare(records: readonly ConsumedRecord[]): Promise<void> | undefined {
    const { registry, part } = this.options
    if (registry === null) return undefined
    const open = new Map<string, SchemaUse>()
    for (const record of records) {
      const bytes = record[part]
      const key = bytes === null ? null : schemaKeyOf(bytes, this.formatContext(record))
      if (key !== null && this.needsFetch(cacheKey(key, record), record))
        open.set(cacheKey(key, record), { schema: key, record })
    }
    if (open.size > 0) return this.load(registry, open).then(() => this.rejectDenied(records))
    return this.rejectDenied(records)
  }

  /**
   * Rejects if access to a record's schema was denied. Keys that may be plain binary data are exempt, because their
   * first bytes can match another topic's schema ID by chance.
   */
  private rejectDenied(records: readonly ConsumedRecord[]): Promise<never> | undefined {
    const { part, onForbidden } = this.options
    if (onForbidden === 'report' || this.missing.size === 0) return undefined
    for (const record of records) {
      const bytes = record[part]
      const key = bytes === null ? null : schemaKeyOf(bytes, this.formatContext(record))
      const answer = key === null ? undefined : this.lookups.get(cacheKey(key, record))
      const denial = answer !== undefined && 'missing' in answer ? answer.denial : undefined
      if (denial !== undefined && this.decode(record) !== null) return Promise.reject(denial)
    }
    return undefined
  }

  private needsFetch(key: string, record: ConsumedRecord): boolean {
    const askedMs = this.missing.get(key)
    if (askedMs !== undefined) return performance.now() - askedMs >= REFETCH_MS
    return !this.lookups.has(key) && this.missingOfSimilar(record).size < MAX_MISSING
  }

  /**
   * Returns the missing schemas for records of the same topic and length class: 8 bytes, 16 bytes or any other length.
   * Each class has its own `MAX_MISSING` limit, so that false schema IDs in binary keys cannot stop the lookups for
   * other keys.
   */
  private missingOfSimilar(record: ConsumedRecord): Set<string> {
    const kind = `${BINARY_LENGTHS.indexOf(record[this.options.part]?.length ?? 0)} ${record.topic}`
    if (!this.missingByKind.has(kind)) this.missingByKind.set(kind, new Set())
    return this.missingByKind.get(kind) as Set<string>
  }

  private addMissing(key: string, record: ConsumedRecord, lookup: SchemaLookup): void {
    this.lookups.set(key, lookup)
    this.missing.set(key, performance.now())
    this.missingOfSimilar(record).add(key)
  }

  private async load(registry: SchemaRegistry, open: ReadonlyMap<string, SchemaUse>): Promise<void> {
    for (const [key, { schema, record }] of open) {
      if (!this.needsFetch(key, record)) continue
      try {
        await this.format?.prepareDecode?.(record[this.options.part] as Uint8Array, this.formatContext(record))
        const subject = topicSubject(this.formatContext(record))
        const { type } = await registry.admin.schemaWithId(schema, subject)
        this.lookups.set(key, { type, isOnlyForValues: await this.isOnlyForValues(registry, schema, subject) })
        this.missing.delete(key)
        this.missingOfSimilar(record).delete(key)
      } catch (error) {
        const { message } = error as Error
        if (isForbidden(error)) {
          this.addMissing(key, record, { missing: message, isUnknown: false, denial: error })
          continue
        }
        if (isRetriable(error)) {
          this.failure = message
          if (!this.missing.has(key)) throw error
          // Keep using the cached results until the registry is back.
          for (const missingKey of this.missing.keys()) this.missing.set(missingKey, performance.now())
          continue
        }
        this.addMissing(key, record, {
          missing: message,
          isUnknown: error instanceof RegistryError && error.status === 404,
        })
      }
    }
  }

  /**
   * Whether the schema that a key appears to use is registered only for values, which suggests that the key is plain
   * binary data. For example, the 64-bit integer 20,000,000 looks like data with schema ID 1, and that schema might
   * happen to decode it. Returns false if the registry denies access.
   */
  private async isOnlyForValues({ admin }: SchemaRegistry, key: SchemaKey, subject: string): Promise<boolean> {
    if (this.options.part !== 'key' || typeof key !== 'number') return false
    const versions = await admin.versionsWithId(key, subject).catch((error: unknown) => {
      if (isRetriable(error) && !isForbidden(error)) throw error
      return []
    })
    return versions.length > 0 && versions.every((version) => version.subject.endsWith('-value'))
  }

  /**
   * Decodes a key or value with its schema. Returns null if the data has no schema, unless the caller has requested a
   * specific schema type.
   */
  decode(record: ConsumedRecord): SchemaResult | null {
    const { part, type } = this.options
    const bytes = record[part]
    if (bytes === null) return null
    const context = this.formatContext(record)
    const key = schemaKeyOf(bytes, context)
    if (key === null) return type === null ? null : { schema: null, type, error: this.withoutSchema }
    const answer = this.lookups.get(cacheKey(key, record)) ?? this.notFetched(key, record)
    const mayBeBinary = type === null && BINARY_LENGTHS.includes(bytes.length) && schemaKeyOf(bytes, { part }) === key
    // Data of 8 or 16 bytes may only appear to have a schema ID. A record key that fails to decode is probably plain
    // binary data. A record value that fails is more likely corrupt, so treat it as binary only if the registry does
    // not know the schema ID.
    const isBinaryKey = mayBeBinary && part === 'key'
    if ('missing' in answer) {
      const isBinary = answer.isUnknown
        ? mayBeBinary
        : isBinaryKey && (this.format === null || answer.denial !== undefined)
      if (isBinary) return null
      const isGuess = mayBeBinary && this.format === null
      return { schema: key, type, error: isGuess ? doubt(key, this.withoutSchema) : answer.missing }
    }
    if (isBinaryKey && answer.isOnlyForValues) return null
    try {
      const value = (this.format as Format<RecordValue>).decode(bytes, context)
      return { schema: key, type: answer.type, value, error: null }
    } catch (error) {
      if (isBinaryKey) return null
      const reason = mayBeBinary ? doubt(key, 'does not fit it') : (error as Error).message
      return { schema: key, type: answer.type, error: reason }
    }
  }

  private get withoutSchema(): string {
    return this.format === null ? 'no schema registry is configured' : 'it was not written with a schema registry'
  }

  private notFetched(key: SchemaKey, record: ConsumedRecord): SchemaLookup {
    if (this.format === null)
      return { missing: `it was written with schema ${key}, and no schema registry is configured`, isUnknown: false }
    if (this.missingOfSimilar(record).size < MAX_MISSING)
      return { missing: this.failure ?? `the registry has not sent schema ${key} yet`, isUnknown: false }
    const missing = `the registry was not asked for schema ${key}, because it does not have ${MAX_MISSING} others`
    return { missing, isUnknown: true }
  }

  private formatContext({ topic, headers }: ConsumedRecord): FormatContext {
    return { topic, part: this.options.part, headers }
  }
}

/** Returns the error for a value that may only appear to have a schema ID. */
function doubt(schema: SchemaKey, problem: string): string {
  return `it begins like data of schema ${schema}, but ${problem}. If it is plain binary data, read it as hex`
}

/** Returns the subject from which the registry determines the context of a schema ID. */
function topicSubject({ topic, part }: FormatContext): string {
  return `${topic}-${part}`
}

/**
 * Returns a schema's cache key. It includes the topic, because different registry contexts can use one ID for different
 * schemas.
 */
function cacheKey(schema: SchemaKey, { topic }: ConsumedRecord): string {
  return `${schema} ${topic}`
}

function isForbidden(error: unknown): error is RegistryError {
  return error instanceof RegistryError && error.status === 403
}
