import { errorMessage, getOrInsert, MillraceError, pluralize } from '@millrace/base'
import type { CompatibilityLevel, RegistryAdmin, SchemaToRegister } from '@millrace/registry'
import type { ReferenceSpec, SubjectSpec, VersionSpec } from '../file/cluster-file.ts'
import { hasPrefix } from '../file/names.ts'
import { FileProblem } from '../file/problems.ts'
import type { Operation, Planning, Resource } from '../resource.ts'
import { schemaChanges } from './schema-changes.ts'
import { qualify, readEach, SchemaComparer, SubjectReader, type Version } from './schema-history.ts'

/** Matches the subjects that serializers register for the internal topics of streams applications. */
const APPLICATION_SUBJECT = /-(changelog|repartition)-(key|value)$/

interface State {
  readonly names: readonly string[]
  /** The versions of each subject that the file declares or deletes, or that may refer to a deleted subject. */
  readonly subjects: ReadonlyMap<string, readonly Version[]>
  /** The compatibility levels of the declared subjects. */
  readonly levels: ReadonlyMap<string, CompatibilityLevel>
  /** The inherited compatibility level of each owned subject for which the file declares no level. */
  readonly inheritedLevels: ReadonlyMap<string, CompatibilityLevel>
  /** The registered version for each reference that does not resolve to an entry of the file. */
  readonly referenced: ReadonlyMap<ReferenceSpec, Version | null>
  readonly comparer: SchemaComparer
  /** Maps file entries to the registered versions that the registry considers equivalent despite different text. */
  readonly equivalents: ReadonlyMap<VersionSpec, number>
}

export const schemas: Resource<State> = {
  kind: 'schemas',

  async read(target, { schemas: { declared, deleted }, owns }) {
    const registry = await target.registry()
    const reader = new SubjectReader(registry)
    const names = await registry.subjects()
    // If the file deletes a subject, read all subjects, because any of them may reference the deleted subject.
    const others = names.some((name) => deleted.has(name)) ? names : []
    const subjects = await readEach([...declared.keys(), ...deleted.keys(), ...others], (name) => reader.versions(name))
    const inheriting = [...declared.keys()].filter(
      (name) => hasPrefix(owns, name) && declared.get(name)?.compatibility === undefined,
    )
    const comparer = await SchemaComparer.load()
    return {
      names,
      subjects,
      comparer,
      levels: await readEach(declared.keys(), (name) => reader.level(name)),
      inheritedLevels: await readEach(inheriting, (name) => reader.inheritedLevel(name)),
      referenced: await readReferenced(reader, declared),
      equivalents: await findEquivalents(registry, declared, { subjects, comparer }),
    }
  },

  plan(state, planning) {
    const planner = new VersionPlanner(state, planning)
    for (const [name, { at, compatibility, versions }] of planning.file.schemas.declared) {
      const level = state.levels.get(name) as CompatibilityLevel
      if (level !== (state.inheritedLevels.get(name) ?? level))
        planning.foundFields(name, { existing: ['compatibility'] })
      if (compatibility !== undefined && compatibility !== level)
        planning.add({
          name,
          at,
          action: 'update',
          phase: 'set compatibility',
          fields: [{ name: 'compatibility', from: level, to: compatibility }],
          operation: SET_LEVEL,
          item: { name, level: compatibility },
        })
      if (versions.length > 0) planning.problems.capture(() => planner.plan(name, versions.length - 1))
    }
    planDeletions(state, planning)
    for (const name of state.names) if (!APPLICATION_SUBJECT.test(name)) planning.found(name)
  },

  async export(target, { prefixes }) {
    const registry = await target.registry()
    const reader = new SubjectReader(registry)
    const names = (await registry.subjects()).filter((name) => hasPrefix(prefixes, name)).toSorted()
    const subjects = await readEach(names, async (name) => ({
      versions: await reader.versions(name),
      level: await reader.level(name),
    }))
    const comparer = await SchemaComparer.load()
    // In the exported file, refer to a version by its position instead of its number. Deleted versions leave gaps in
    // the numbering, so another registry would assign different numbers.
    const exportReference = ({ name, subject, target: used }: Version['references'][number]): object => {
      const index = subjects.get(used.subject)?.versions.indexOf(used) ?? -1
      return { name, subject, ...(index < 0 ? { version: used.version } : { entry: index + 1 }) }
    }
    return Object.fromEntries(
      Array.from(subjects, ([name, { level, versions }]) => {
        const entries = versions.map((version, at) => ({
          type: version.type,
          schema: version.schema,
          ...(version.references.length > 0 && { references: version.references.map(exportReference) }),
          ...(comparer.incompatibility(versions.slice(0, at), version, level) !== null && { unchecked: true }),
        }))
        return [name, { compatibility: level, ...(entries.length === 1 ? entries[0] : { versions: entries }) }]
      }),
    )
  },
}

/**
 * Reads the schema versions that the file references. The other versions of those subjects are not read, because the
 * subjects may belong to other teams.
 */
function readReferenced(
  reader: SubjectReader,
  declared: ReadonlyMap<string, SubjectSpec>,
): Promise<State['referenced']> {
  const subjects = new Map<ReferenceSpec, string>()
  for (const [owner, { versions }] of declared)
    for (const reference of versions.flatMap(({ references }) => references)) {
      const subject = qualify(owner, reference.subject ?? reference.name)
      if (reference.version !== undefined || !declared.get(subject)?.versions.length) subjects.set(reference, subject)
    }
  return readEach(subjects.keys(), (reference) => reader.version(subjects.get(reference) as string, reference.version))
}

/**
 * Finds the schemas in the file that the registry considers equal to an existing version despite different text. For
 * example, a schema may define a type inline that the existing version imports by reference. Registering such a schema
 * would not create a new version.
 */
async function findEquivalents(
  registry: RegistryAdmin,
  declared: ReadonlyMap<string, SubjectSpec>,
  { subjects, comparer }: Pick<State, 'subjects' | 'comparer'>,
): Promise<State['equivalents']> {
  const equivalents = new Map<VersionSpec, number>()
  for (const [subject, { versions }] of declared)
    for (const spec of versions) {
      const { type, schema, references } = spec
      const stored = subjects.get(subject) ?? []
      if (references.length > 0 || stored.length === 0) continue
      try {
        if (comparer.find(stored, { subject, version: null, type, schema, references: [] }) !== undefined) continue
      } catch {
        // Skip an invalid schema. The planner reports it later, with its line number.
        continue
      }
      const found = await registry.find(subject, { type, schema })
      if (found !== null) equivalents.set(spec, found.version)
    }
  return equivalents
}

/**
 * Plans the registration of schema versions. Each version is planned after the subject's previous version and after the
 * versions that it references.
 */
class VersionPlanner {
  readonly #state: State
  readonly #planning: Planning
  /** The registered and the planned versions of each subject. */
  readonly #histories = new Map<string, Version[]>()
  readonly #results = new Map<VersionSpec, Version | FileProblem>()

  constructor(state: State, planning: Planning) {
    this.#state = state
    this.#planning = planning
  }

  /** The registered or planned version for an entry of the file. Throws `FileProblem`. */
  plan(subject: string, index: number): Version {
    const spec = this.#declared(subject).versions[index] as VersionSpec
    if (!this.#results.has(spec)) {
      this.#results.set(spec, new FileProblem(spec.at, `The references of ${subject} form a cycle.`))
      try {
        this.#results.set(spec, this.#planEntry(subject, spec, index))
      } catch (error) {
        this.#results.set(
          spec,
          error instanceof FileProblem
            ? error
            : new FileProblem(spec.at, `The schema of ${subject} is invalid: ${errorMessage(error)}`),
        )
      }
    }
    const result = this.#results.get(spec) as Version | FileProblem
    if (result instanceof FileProblem) throw result
    return result
  }

  #declared(subject: string): SubjectSpec {
    return this.#planning.file.schemas.declared.get(subject) as SubjectSpec
  }

  #planEntry(subject: string, spec: VersionSpec, index: number): Version {
    const { at, type, schema, references, unchecked } = spec
    const { comparer, subjects, levels, equivalents } = this.#state
    const stored = subjects.get(subject) ?? []
    const { compatibility, versions } = this.#declared(subject)
    const level = (compatibility ?? levels.get(subject)) as CompatibilityLevel
    const isLast = index === versions.length - 1
    const previous = index === 0 ? undefined : this.plan(subject, index - 1)
    const wanted: Version = {
      subject,
      version: null,
      type,
      schema,
      references: references.map((reference) => this.#resolve(subject, reference)),
    }
    const history = getOrInsert(this.#histories, subject, () => [...stored])
    // A reference without a version is unpinned. In the subject's last schema, it means the latest version of the
    // referenced subject. In earlier schemas it matches any version. Otherwise the earlier schemas would be registered
    // again whenever the referenced subject changed.
    const unpinned = new Set(
      references.filter((reference) => (reference.version ?? reference.entry) === undefined).map(({ name }) => name),
    )
    const found =
      (isLast || unpinned.size === 0 ? undefined : comparer.findUnpinned(stored, wanted, unpinned)) ??
      comparer.find(history, wanted) ??
      history.find(({ version }) => version === equivalents.get(spec))
    if (found !== undefined) {
      if (previous?.version === null && found.version !== null)
        throw new FileProblem(
          at,
          `This is version ${found.version} of ${subject}. The entry before it is not registered, and would become the latest. Remove that entry.`,
        )
      if (isLast && found !== history.at(-1)) {
        this.#planning.warn(`The schema of ${subject} is registered, but the subject has a later version.`)
        const later = stored.slice(history.indexOf(found) + 1)
        this.#planning.foundFields(subject, { existing: later.map(({ version }) => `version ${version}`) })
      }
      return found
    }
    const problem = comparer.incompatibility(history, wanted, level)
    if (problem !== null && !unchecked)
      throw new FileProblem(at, `The schema of ${subject} is not ${level} compatible: ${problem}`)
    const latest = stored.at(-1)
    this.#planning.add({
      name: subject,
      at,
      action: history.length === 0 ? 'create' : 'update',
      phase: 'register schemas',
      fields: [
        {
          name: 'schema',
          from: latest === undefined ? null : `version ${latest.version}`,
          to: `a new ${type} version${problem === null ? '' : ', which is incompatible'}`,
        },
        ...schemaChanges(history.at(-1) ?? wanted, wanted),
      ],
      operation: REGISTER,
      item: { version: wanted, suspendedLevel: problem === null ? null : level },
    })
    history.push(wanted)
    return wanted
  }

  #resolve(owner: string, reference: ReferenceSpec): Version['references'][number] {
    const { at, name, subject = name, version, entry } = reference
    const qualified = qualify(owner, subject)
    const { declared, deleted } = this.#planning.file.schemas
    if (deleted.has(qualified)) throw new FileProblem(at, `The reference is to ${subject}, which the file deletes.`)
    if (version !== undefined && entry !== undefined)
      throw new FileProblem(at, 'A reference has either version or entry.')
    const count = declared.get(qualified)?.versions.length ?? 0
    if ((entry ?? 0) > count) throw new FileProblem(at, `The file has ${pluralize(count, 'version')} of ${subject}.`)
    if (version === undefined && count > 0) return { name, subject, target: this.plan(qualified, (entry ?? count) - 1) }
    const target = this.#state.referenced.get(reference) ?? null
    if (target !== null) return { name, subject, target }
    throw new FileProblem(
      at,
      `${version === undefined ? 'Subject' : `Version ${version} of`} ${subject} is not registered. Declare the subject in the file, and refer to it without version.`,
    )
  }
}

/** Plans the deletion of subjects. A referenced subject is deleted after the subjects that reference it. */
function planDeletions({ subjects }: State, { file, add, problems }: Planning): void {
  const remaining = new Map(file.schemas.deleted)
  const planDeletion = (name: string): void => {
    const at = remaining.get(name)?.at
    const versions = subjects.get(name) ?? []
    if (at === undefined || versions.length === 0) return
    remaining.delete(name)
    for (const [other, history] of subjects) {
      if (!history.some(({ references }) => references.some(({ target }) => target.subject === name))) continue
      if (file.schemas.deleted.has(other)) planDeletion(other)
      else problems.add(at, `Subject ${name} cannot be deleted, because ${other} refers to it.`)
    }
    add({
      name,
      at,
      action: 'delete',
      phase: 'delete schemas',
      identity: versions.map(({ version }) => version).join(),
      risks: [
        { type: 'data-loss', message: `producers can no longer look up its ${pluralize(versions.length, 'version')}` },
      ],
      operation: DELETE,
      item: name,
    })
  }
  for (const name of file.schemas.deleted.keys()) planDeletion(name)
}

/** Looks up the numbers of the versions that earlier steps have registered. */
async function toRequest(registry: RegistryAdmin, { type, schema, references }: Version): Promise<SchemaToRegister> {
  const pinned = references.map(async ({ name, subject, target }) => {
    const version = target.version ?? (await registry.find(target.subject, await toRequest(registry, target)))?.version
    if (version === undefined)
      throw new MillraceError('REQUEST_REFUSED', `the referenced schema of ${subject} is not registered`)
    return { name, subject, version }
  })
  return { type, schema, references: await Promise.all(pinned) }
}

function registryOperation<Item>(run: (registry: RegistryAdmin, item: Item) => Promise<unknown>): Operation<Item> {
  return {
    batchSize: 1,
    async run(target, items) {
      for (const item of items) await run(await target.registry(), item)
    },
  }
}

const SET_LEVEL = registryOperation<{ readonly name: string; readonly level: CompatibilityLevel }>(
  (registry, { name, level }) => registry.setCompatibility(level, name),
)

const REGISTER = registryOperation<{ readonly version: Version; readonly suspendedLevel: CompatibilityLevel | null }>(
  async (registry, { version, suspendedLevel }) => {
    if (suspendedLevel !== null) await registry.setCompatibility('NONE', version.subject)
    try {
      await registry.register(version.subject, await toRequest(registry, version))
    } finally {
      if (suspendedLevel !== null) await registry.setCompatibility(suspendedLevel, version.subject)
    }
  },
)

const DELETE = registryOperation<string>((registry, name) => registry.deleteSubject(name))
