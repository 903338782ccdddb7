import { getOrInsert } from '@millrace/base'
import { MultiMap } from './multi-map.ts'
import { parseSubject, subjectOfReference, type SubjectName, writeSubject } from './names.ts'
import { HIGHEST_ID, type SchemaContent, type StoredSchema, storedSchema, type Version } from './stored-schema.ts'

/** The schemas of a context. Each context has its own id sequence. */
interface ContextSchemas {
  /** An import can assign an id to another schema when only deleted versions have the old one. */
  readonly byId: MultiMap<number, StoredSchema>
  /** With the lowest id, if several have the same content. */
  readonly byIdentity: Map<string, StoredSchema>
  highestId: number
}

const NONE: readonly never[] = []

/** All versions of all subjects, found by subject, id, guid, content and reference. */
export class SchemaIndex {
  /** Sorted by version. */
  private readonly subjects = new Map<string, Version[]>()
  /** Versions whose records can't be used. */
  private readonly broken = new Map<string, Set<number>>()
  private readonly contexts = new Map<string, ContextSchemas>()
  /** The highest ids of deleted contexts, whose names may be reused. */
  private readonly formerIds = new Map<string, number>()
  /** Versions that another registry has cleared for an import without deleting their records. */
  private readonly cleared = new Map<string, Set<number>>()
  private readonly byGuid = new MultiMap<string, StoredSchema>()
  private readonly uses = new MultiMap<StoredSchema, Version>()
  /** Thousands of topics may have the same schema for their keys, and clients ask for it all the time. */
  private readonly sortedUses = new Map<StoredSchema, readonly Version[]>()
  private readonly referrers = new MultiMap<string, Version>()
  /** Versions that were deleted permanently while soft deleted ones refer to them. They are in no list and have no id; only references find them. */
  private readonly retained = new Map<string, Version>()
  private sorted: readonly string[] | null = null
  /** The total size of all schemas, because they are kept in memory. */
  characters = 0
  count = 0
  /** Incremented when a reference resolves to a different schema. Cached results about schemas with references are stale then. */
  referenceGeneration = 0

  clear(): void {
    const { subjects, broken, contexts, byGuid, uses, sortedUses, referrers } = this
    for (const known of [subjects, broken, contexts, byGuid, uses, sortedUses, referrers]) known.clear()
    for (const known of [this.retained, this.formerIds, this.cleared]) known.clear()
    this.sorted = null
    this.characters = 0
    this.count = 0
    this.referenceGeneration++
  }

  /** In alphabetical order. */
  get names(): readonly string[] {
    return (this.sorted ??= [...this.subjects.keys()].sort())
  }

  /** Sorted, with those that were soft deleted. */
  versionsOf(subject: string): readonly Version[] {
    return this.subjects.get(subject) ?? NONE
  }

  live(subject: string): readonly Version[] {
    return this.versionsOf(subject).filter(({ deleted }) => !deleted)
  }

  /** Those whose records can't be used. */
  brokenVersions(subject: string): readonly number[] {
    return [...(this.broken.get(subject) ?? NONE)]
  }

  clearedVersions(subject: string): readonly number[] {
    return [...(this.cleared.get(subject) ?? NONE)]
  }

  /** The number of the latest version, usable or not; 0 without one. */
  latestNumber(subject: string): number {
    return Math.max(this.versionsOf(subject).at(-1)?.version ?? 0, ...this.brokenVersions(subject))
  }

  keepBroken(subject: string, version: number): void {
    getOrInsert(this.broken, subject, () => new Set()).add(version)
  }

  version(subject: string, version: number): Version | null {
    return this.versionsOf(subject).find((known) => known.version === version) ?? null
  }

  /** What a reference to this version resolves to. */
  referenced(subject: string, version: number): Version | null {
    return this.version(subject, version) ?? this.retained.get(`${version} ${subject}`) ?? null
  }

  get retainedVersions(): readonly Version[] {
    return [...this.retained.values()]
  }

  /** Old topics can have several schemas with one id. Then that of the subject applies, if it has one. */
  findById(context: string, id: number, subject: string | null = null): StoredSchema | null {
    const all = this.contexts.get(context)?.byId.get(id) ?? NONE
    const own = all.length < 2 ? all : all.filter((one) => this.usesOf(one).some((use) => use.subject === subject))
    const schemas = own.length > 0 ? own : all
    // The one that was written last. Compaction must not change this, so it follows from the records that are left.
    const latest = (schema: StoredSchema): number => Math.max(...this.usesOf(schema).map(({ offset }) => offset))
    return schemas.length < 2 ? (schemas[0] ?? null) : schemas.reduce((a, b) => (latest(a) > latest(b) ? a : b))
  }

  /** Whether several schemas have the id of this one. */
  sharesId({ context, id }: StoredSchema): boolean {
    return (this.contexts.get(context)?.byId.get(id).length ?? 0) > 1
  }

  /** The schema with this content, unless its id now resolves to another one. */
  findByIdentity(context: string, identity: string): StoredSchema | null {
    const same = this.contexts.get(context)?.byIdentity.get(identity) ?? null
    return same !== null && this.findById(context, same.id) === same ? same : null
  }

  findByGuid(guid: string): readonly StoredSchema[] {
    return this.byGuid.get(guid)
  }

  /** The versions of all subjects that have this schema. */
  usesOf(schema: StoredSchema): readonly Version[] {
    let sorted = this.sortedUses.get(schema)
    if (sorted !== undefined) return sorted
    sorted = this.uses
      .get(schema)
      .toSorted((a, b) => (a.subject < b.subject ? -1 : a.subject > b.subject ? 1 : a.version - b.version))
    if (sorted.length > 1) this.sortedUses.set(schema, sorted)
    return sorted
  }

  referrersOf(subject: string, version: number): readonly Version[] {
    return this.referrers.get(`${version} ${subject}`)
  }

  highestId(context: string): number {
    return Math.max(this.contexts.get(context)?.highestId ?? 0, this.formerIds.get(context) ?? 0)
  }

  /** By context. */
  get highestIds(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.contexts].map(([name, { highestId }]) => [name, highestId]))
  }

  /** The contexts, also deleted ones, whose highest id no version has. */
  get contextsAboveTheirIds(): readonly string[] {
    const all = new Set([...this.contexts.keys(), ...this.formerIds.keys()])
    return [...all].filter((name) => this.findById(name, this.highestId(name)) === null)
  }

  /** The contexts that have subjects. */
  get contextNames(): readonly string[] {
    return [...this.contexts].filter(([, { byId }]) => byId.size > 0).map(([name]) => name)
  }

  /** Ids that were assigned before must not be reused, because records in topics still have them. */
  raiseHighestId(context: string, id: number): void {
    const schemas = this.context(context)
    // No client can use a larger one, after which none would be left.
    if (id <= HIGHEST_ID) schemas.highestId = Math.max(schemas.highestId, id)
  }

  /** Only for ids that no record has. */
  restoreHighestId(context: string, id: number): void {
    this.context(context).highestId = id
  }

  /** Removes a context that has no schemas, except for its highest id. */
  forgetContext(context: string): void {
    if (this.contexts.get(context)?.byId.size !== 0) return
    this.formerIds.set(context, this.highestId(context))
    this.contexts.delete(context)
  }

  put(entry: Omit<Version, 'schema'>, id: number, content: SchemaContent): void {
    const { context } = parseSubject(entry.subject)
    this.set({ ...entry, schema: this.stored(context, id, content) })
  }

  retain(entry: Omit<Version, 'schema'>, id: number, content: SchemaContent): void {
    const { subject } = entry
    this.remove(subject, entry.version)
    const version = { ...entry, schema: storedSchema(parseSubject(subject).context, id, content) }
    this.retained.set(`${entry.version} ${subject}`, version)
    this.characters += content.schema.length
    for (const key of referencesOf(version.schema)) this.referrers.add(key, version)
    this.meansAnother(version)
  }

  private release(subject: string, number: number): void {
    const version = this.retained.get(`${number} ${subject}`)
    if (version === undefined) return
    this.retained.delete(`${number} ${subject}`)
    this.characters -= version.schema.schema.length
    for (const key of referencesOf(version.schema)) this.referrers.delete(key, version)
    this.meansAnother(version)
  }

  private set(version: Version): void {
    const { subject } = version
    this.release(subject, version.version)
    this.broken.get(subject)?.delete(version.version)
    this.cleared.get(subject)?.delete(version.version)
    const versions = this.subjects.get(subject) ?? []
    if (versions.length === 0) {
      this.subjects.set(subject, versions)
      this.sorted = null
    }
    this.link(version)
    const next = versions.findIndex((other) => other.version >= version.version)
    const at = next < 0 ? versions.length : next
    const before = versions[at]?.version === version.version ? versions[at] : null
    versions.splice(at, before === null ? 0 : 1, version)
    if (before?.schema !== version.schema) this.meansAnother(version)
    // Last, because the new version may use the same schema.
    if (before !== null) this.unlink(before)
  }

  remove(subject: string, number: number): void {
    this.release(subject, number)
    this.broken.get(subject)?.delete(number)
    this.cleared.get(subject)?.delete(number)
    const versions = this.subjects.get(subject) ?? []
    const at = versions.findIndex(({ version }) => version === number)
    const [version] = at < 0 ? [] : versions.splice(at, 1)
    if (version !== undefined) {
      this.unlink(version)
      this.meansAnother(version)
    }
    if (versions.length > 0 || !this.subjects.delete(subject)) return
    this.sorted = null
  }

  markDeleted(subject: string, upTo: number): void {
    for (const version of this.live(subject)) if (version.version <= upTo) this.set({ ...version, deleted: true })
  }

  forgetDeleted({ context, name }: SubjectName): void {
    const all = (): readonly string[] => this.names.filter((subject) => parseSubject(subject).context === context)
    for (const subject of name === '' ? all() : [writeSubject({ context, name })])
      for (const { version } of this.versionsOf(subject).filter(({ deleted }) => deleted)) {
        this.remove(subject, version)
        this.cleared.set(subject, (this.cleared.get(subject) ?? new Set<number>()).add(version))
      }
  }

  private meansAnother({ subject, version }: Version): void {
    if (this.referrers.has(`${version} ${subject}`)) this.referenceGeneration++
  }

  private link(version: Version): void {
    this.count++
    this.uses.add(version.schema, version)
    this.sortedUses.delete(version.schema)
    for (const key of referencesOf(version.schema)) this.referrers.add(key, version)
  }

  private unlink(version: Version): void {
    const { schema } = version
    this.count--
    for (const key of referencesOf(schema)) this.referrers.delete(key, version)
    this.uses.delete(schema, version)
    this.sortedUses.delete(schema)
    if (!this.uses.has(schema)) this.forget(schema)
  }

  private stored(context: string, id: number, content: SchemaContent): StoredSchema {
    const schemas = this.context(context)
    const stored = storedSchema(context, id, content)
    const { guid, identity, schema } = stored
    const known = schemas.byId.get(id).find((other) => other.identity === identity)
    if (known !== undefined) return known
    schemas.byId.add(id, stored)
    this.raiseHighestId(context, id)
    const same = schemas.byIdentity.get(identity)
    if (same === undefined || same.id > id) schemas.byIdentity.set(identity, stored)
    this.byGuid.add(guid, stored)
    this.characters += schema.length
    return stored
  }

  private forget(schema: StoredSchema): void {
    const { byId, byIdentity } = this.context(schema.context)
    byId.delete(schema.id, schema)
    this.byGuid.delete(schema.guid, schema)
    this.characters -= schema.schema.length
    if (byIdentity.get(schema.identity) !== schema) return
    byIdentity.delete(schema.identity)
    // Another id may have the same content, after an import.
    const others = this.findByGuid(schema.guid).filter(
      ({ context, identity }) => context === schema.context && identity === schema.identity,
    )
    const [next] = others.sort((a, b) => a.id - b.id)
    if (next !== undefined) byIdentity.set(schema.identity, next)
  }

  private context(name: string): ContextSchemas {
    return getOrInsert(this.contexts, name, () => ({ byId: new MultiMap(), byIdentity: new Map(), highestId: 0 }))
  }
}

function referencesOf({ references, context }: StoredSchema): readonly string[] {
  return references.map(({ subject, version }) => `${version} ${subjectOfReference(subject, context)}`)
}
