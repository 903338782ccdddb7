import { getOrInsert } from '@millrace/base'
import { MultiMap } from './multi-map.ts'
import { parseSubject, subjectOfReference, type SubjectName, writeSubject } from './names.ts'
import { HIGHEST_ID, type SchemaContent, type StoredSchema, storedSchema, type Version } from './stored-schema.ts'

/** The schemas of a context. Each context has its own id sequence. */
interface ContextSchemas {
  /**
   * The schemas by ID. Several schemas can share an ID, because an import may reuse the ID of a schema whose versions
   * are all deleted.
   */
  readonly byId: MultiMap<number, StoredSchema>
  /** The schemas by content. If several have the same content, this holds the one with the lowest ID. */
  readonly byIdentity: Map<string, StoredSchema>
  highestId: number
}

const NONE: readonly never[] = []

/** Indexes the versions of all subjects by subject, ID, GUID, content and reference. */
export class SchemaIndex {
  /** The versions of each subject, in ascending order. */
  private readonly subjects = new Map<string, Version[]>()
  /** The version numbers whose records are unusable, by subject. */
  private readonly broken = new Map<string, Set<number>>()
  private readonly contexts = new Map<string, ContextSchemas>()
  /** The highest ids of deleted contexts, whose names may be reused. */
  private readonly formerIds = new Map<string, number>()
  /**
   * The versions that another registry has cleared to prepare for an import, but whose records are still in the topic.
   */
  private readonly cleared = new Map<string, Set<number>>()
  private readonly byGuid = new MultiMap<string, StoredSchema>()
  private readonly uses = new MultiMap<StoredSchema, Version>()
  /** Caches `usesOf`. Thousands of topics may share a key schema, which clients request constantly. */
  private readonly sortedUses = new Map<StoredSchema, readonly Version[]>()
  private readonly referrers = new MultiMap<string, Version>()
  /**
   * Permanently deleted versions that soft-deleted versions still reference. They are reachable only through
   * references, not through listings or IDs.
   */
  private readonly retained = new Map<string, Version>()
  private sorted: readonly string[] | null = null
  /** The total size of all schemas, tracked to limit memory use. */
  characters = 0
  count = 0
  /**
   * Incremented whenever the target of a reference changes, which invalidates cached results for schemas with
   * references.
   */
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

  /** All subject names, in alphabetical order. */
  get names(): readonly string[] {
    return (this.sorted ??= [...this.subjects.keys()].sort())
  }

  /** Returns a subject's versions in ascending order, including soft-deleted versions. */
  versionsOf(subject: string): readonly Version[] {
    return this.subjects.get(subject) ?? NONE
  }

  live(subject: string): readonly Version[] {
    return this.versionsOf(subject).filter(({ deleted }) => !deleted)
  }

  /** Returns the subject's version numbers whose records are unusable. */
  brokenVersions(subject: string): readonly number[] {
    return [...(this.broken.get(subject) ?? NONE)]
  }

  clearedVersions(subject: string): readonly number[] {
    return [...(this.cleared.get(subject) ?? NONE)]
  }

  /** Returns the subject's highest version number, including broken versions, or 0 if it has none. */
  latestNumber(subject: string): number {
    return Math.max(this.versionsOf(subject).at(-1)?.version ?? 0, ...this.brokenVersions(subject))
  }

  keepBroken(subject: string, version: number): void {
    getOrInsert(this.broken, subject, () => new Set()).add(version)
  }

  version(subject: string, version: number): Version | null {
    return this.versionsOf(subject).find((known) => known.version === version) ?? null
  }

  /** Resolves a reference. Also finds versions that are permanently deleted but still referenced. */
  referenced(subject: string, version: number): Version | null {
    return this.version(subject, version) ?? this.retained.get(`${version} ${subject}`) ?? null
  }

  get retainedVersions(): readonly Version[] {
    return [...this.retained.values()]
  }

  /**
   * Finds a schema by ID. In an old schemas topic, several schemas can share an ID. The schema that `subject` uses is
   * then preferred.
   */
  findById(context: string, id: number, subject: string | null = null): StoredSchema | null {
    const all = this.contexts.get(context)?.byId.get(id) ?? NONE
    const own =
      all.length < 2 ? all : all.filter((candidate) => this.usesOf(candidate).some((use) => use.subject === subject))
    const schemas = own.length > 0 ? own : all
    // Pick the schema that was written last. Use only the offsets of current records, so that compaction cannot change
    // the choice.
    const latest = (schema: StoredSchema): number => Math.max(...this.usesOf(schema).map(({ offset }) => offset))
    return schemas.length < 2 ? (schemas[0] ?? null) : schemas.reduce((a, b) => (latest(a) > latest(b) ? a : b))
  }

  /** Whether another schema has the same ID. */
  sharesId({ context, id }: StoredSchema): boolean {
    return (this.contexts.get(context)?.byId.get(id).length ?? 0) > 1
  }

  /** Finds the schema with this content, unless its ID now resolves to a different schema. */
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

  /** The highest assigned ID of each context. */
  get highestIds(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.contexts].map(([name, { highestId }]) => [name, highestId]))
  }

  /** The contexts, including deleted contexts, whose highest ID is no longer used by any version. */
  get contextsAboveTheirIds(): readonly string[] {
    const all = new Set([...this.contexts.keys(), ...this.formerIds.keys()])
    return [...all].filter((name) => this.findById(name, this.highestId(name)) === null)
  }

  /** The contexts that have subjects. */
  get contextNames(): readonly string[] {
    return [...this.contexts].filter(([, { byId }]) => byId.size > 0).map(([name]) => name)
  }

  /** Marks an ID as assigned. IDs are never reused, because records in topics may still carry them. */
  raiseHighestId(context: string, id: number): void {
    const schemas = this.context(context)
    // Ignore an ID above the maximum that clients support. If it became the highest ID, no valid IDs would be left to
    // assign.
    if (id <= HIGHEST_ID) schemas.highestId = Math.max(schemas.highestId, id)
  }

  /** Rolls the highest assigned ID back to `id`. This is safe only if no higher ID was ever written to the topic. */
  restoreHighestId(context: string, id: number): void {
    this.context(context).highestId = id
  }

  /** Removes an empty context, but remembers its highest ID. */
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
    // Unlink the old version last. Unlinking drops a schema that has no versions left, and the new version may need the
    // same schema.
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
    // If an import has stored the same content under another ID, index that schema instead.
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
