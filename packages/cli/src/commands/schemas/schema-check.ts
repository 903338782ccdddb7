import { type CompatibilityLevel, RegistryError, type SchemaRegistry, type SchemaToRegister } from '@millrace/registry'
import { commandProcess } from '../../command-process.ts'
import { print, printJson } from '../../output.ts'
import { type GivenOptions, givenSchemas, toRegister } from '../../schemas/given-schemas.ts'
import { withRegistry } from '../../schemas/registry-access.ts'
import type { DirectorySchema } from '../../schemas/schema-directory.ts'
import { compareUnregistered, usesUnregistered, withUnregistered } from '../../schemas/unregistered.ts'
import { eachSchema } from './schema.ts'

/** A problem that the registry found in a schema. */
interface Problem {
  /**
   * The compatibility rule that was violated, such as READER_FIELD_MISSING_DEFAULT_VALUE, or null if the registry did
   * not report a rule.
   */
  readonly type: string | null
  readonly path: string | null
  readonly description: string
}

/** The incompatibilities between the new schema and one existing version. */
interface Conflict {
  readonly version: number
  /** A sentence that says which clients would break. */
  readonly affected: string
  readonly problems: readonly Problem[]
}

/** Checks whether the registry would accept the schemas. Exits with 1 if it would reject any. */
export async function checkSchemas(first: string, files: readonly string[], options: GivenOptions): Promise<void> {
  const given = givenSchemas('millrace schema check', first, files, options)
  await withRegistry(options, async ({ admin }) => {
    const dir = new Map(given.map((entry) => [entry.subject, entry]))
    const known = new Map<string, number>()
    for (const entry of given)
      await eachSchema(entry, options, async () => {
        const { subject, path } = entry
        const schema = toRegister(entry, known)
        const level = await admin.compatibility(subject)
        const comparesHere = usesUnregistered(entry, dir, known)
        const same = comparesHere ? null : await admin.find(subject, schema)
        if (same !== null) known.set(subject, same.version)
        const check: CompatibilityCheck = comparesHere
          ? (version) => compareUnregistered(admin, { schema: entry, dir, version, level })
          : (version) => registryCheck(admin, { subject, schema, version })
        const all = same === null ? await listVersions(admin, subject) : []
        const { versions, conflicts, warnings } = same === null ? await compareVersions(all, level, check) : NOTHING
        await admin.checkUsable(withUnregistered(entry, dir, known))
        const compatible = conflicts.length === 0
        if (!compatible) commandProcess().exitCode = 1
        if (options.json === true)
          return printJson({ subject, file: path, compatible, level, versions, conflicts, warnings })
        if (!compatible) return print(formatIncompatible(entry, level, conflicts))
        const why = same === null ? formatCompatible(level, versions) : `it is version ${same.version} already`
        print(`${path} can be registered for ${subject}: ${why}.\n`)
        for (const warning of warnings)
          print(`Warning, compared with version ${warning.version}: ${problemText(warning)}\n`)
      })
  })
}

/**
 * Finds the incompatibilities between the schema and an existing version. If `version` is null, only parses the schema
 * and throws if it is invalid.
 */
type CompatibilityCheck = (version: number | null) => Promise<Verdict>

interface Verdict {
  readonly problems: readonly Problem[]
  /** Changes that the registry accepts but that can still break clients. */
  readonly warnings: readonly Problem[]
}

interface Comparison {
  readonly versions: readonly number[]
  readonly conflicts: readonly Conflict[]
  readonly warnings: readonly (Problem & { readonly version: number })[]
}

const NOTHING: Comparison = { versions: [], conflicts: [], warnings: [] }

/** Compares a schema with the latest version or with all versions, depending on the compatibility level. */
async function compareVersions(
  all: readonly number[],
  level: CompatibilityLevel,
  check: CompatibilityCheck,
): Promise<Comparison> {
  const latest = all.toReversed()
  const versions = level === 'NONE' ? [] : level.endsWith('_TRANSITIVE') ? latest : latest.slice(0, 1)
  if (versions.length === 0) await check(null)
  const conflicts: Conflict[] = []
  const warnings: Comparison['warnings'][number][] = []
  for (const version of versions) {
    const { problems, warnings: found } = await check(version)
    warnings.push(...found.map((warning) => ({ version, ...warning })))
    if (problems.length > 0) conflicts.push({ version, affected: affectedBy(level, version, problems), problems })
  }
  return { versions, conflicts, warnings }
}

interface Draft {
  readonly subject: string
  readonly schema: SchemaToRegister
  readonly version: number | null
}

async function registryCheck(admin: SchemaRegistry['admin'], { subject, schema, version }: Draft): Promise<Verdict> {
  const {
    compatible,
    problems,
    warnings = [],
  } = await admin.checkCompatibility(subject, schema, { version: version ?? 'latest' })
  if (compatible || version === null) return { problems: [], warnings }
  const found = problems.flatMap((text) => parseProblem(text) ?? [])
  const unexplained = { type: null, path: null, description: 'The registry gives no reason.' }
  return { problems: found.length > 0 ? found : [unexplained], warnings }
}

async function listVersions(admin: SchemaRegistry['admin'], subject: string): Promise<readonly number[]> {
  return admin.versions(subject).catch((error: unknown) => {
    if (error instanceof RegistryError && error.status === 404) return []
    throw error
  })
}

/** Matches a registry's problem message, `{errorType:'…', description:'…', path:'…'}`, with single or double quotes. */
const PROBLEM = /^\{errorType:(['"])(\w+)\1, *description:(['"])(.*?)\3(?:, *(?:path|additionalInfo):(['"])(.*)\5)?\}$/s
/**
 * Matches the messages that give context (the old schema, its version, the compatibility level) instead of a problem.
 */
const CONTEXT = /^\{(?:oldSchema|oldSchemaVersion|validateFields|compatibility):/

function parseProblem(text: string): Problem | null {
  if (CONTEXT.test(text)) return null
  const [, , type, , description, , path] = PROBLEM.exec(text) ?? []
  if (type === undefined || description === undefined) return { type: null, path: null, description: text }
  const location = path ?? /at path '([^']*)'/.exec(description)?.[1] ?? null
  return { type, path: location, description }
}

/**
 * Explains an incompatibility: either new consumers cannot read old records, or old consumers cannot read new records.
 * The FULL level checks both directions, so for that level we infer the direction from the problem descriptions.
 */
function affectedBy(level: CompatibilityLevel, version: number, problems: readonly Problem[]): string {
  const newReaders = `Consumers with the new schema cannot read the records that were written with version ${version}.`
  const oldReaders = `Consumers with version ${version} cannot read the records that are written with the new schema.`
  if (level.startsWith('BACKWARD')) return newReaders
  if (level.startsWith('FORWARD')) return oldReaders
  const readers = new Set(problems.map(({ description }) => READER.exec(description)?.slice(1).find(Boolean)))
  if (readers.size === 1 && readers.has('new')) return newReaders
  if (readers.size === 1 && readers.has('old')) return oldReaders
  return `Clients with version ${version} and clients with the new schema cannot read all of each other’s records.`
}

/**
 * Extracts which schema (new or old) is the reader from a problem description. Matches our registry's messages, and
 * Confluent's message for a missing default.
 */
const READER = /^the (new|old) schema's (?:field|enum|union)|in the (new|old) schema has no default value/

function formatCompatible(level: CompatibilityLevel, versions: readonly number[]): string {
  if (level === 'NONE') return 'its compatibility level is NONE, so nothing is checked'
  if (versions.length === 0) return 'it would be the first version'
  return `it is compatible with version${versions.length === 1 ? '' : 's'} ${versions.join(', ')} (${level})`
}

function formatIncompatible(
  { subject, path }: DirectorySchema,
  level: CompatibilityLevel,
  conflicts: readonly Conflict[],
): string {
  const parts = conflicts.flatMap(({ version, affected, problems }) => [
    `Version ${version}: ${affected}`,
    ...problems.map((problem) => `  ${problemText(problem)}`),
  ])
  return `${path} cannot be registered for ${subject}, whose compatibility level is ${level}.\n${parts.join('\n')}\n`
}

function problemText({ type, path, description }: Problem): string {
  const location = path === null || description.includes(path) ? '' : `${path}: `
  return `${location}${description}${type === null ? '' : ` (${type})`}`
}
