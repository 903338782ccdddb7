import type { Incompatibility } from '../languages/language.ts'
import type { Level } from './config.ts'
import type { Metadata } from './contract.ts'
import { type Draft, problemsBetween, type CompatibilityCheck } from './draft.ts'
import type { Limits } from './limits.ts'
import type { ParsedSchemas } from './parsed-schemas.ts'
import { restErrors } from './rest-error.ts'
import type { FullConfig } from './settings.ts'
import type { Version } from './stored-schema.ts'
import type { Work } from './work.ts'

export interface Comparison {
  readonly draft: Draft
  /** The new schema's metadata, which determines its compatibility group. Versions in other groups are not compared. */
  readonly metadata: Metadata | null
  readonly config: FullConfig
  readonly schemas: ParsedSchemas
  readonly limits: Limits
}

/** Returns the versions that a new schema must be compatible with, latest first. */
export function versionsToCompare(live: readonly Version[], { metadata, config }: Comparison): readonly Version[] {
  const { compatibilityGroup: group, compatibilityLevel: level } = config
  if (level === 'NONE') return []
  const groupOf = (owner: Metadata | null): string | undefined => owner?.properties?.[group ?? '']
  const same = live.filter(({ schema }) => group === undefined || groupOf(schema.metadata) === groupOf(metadata))
  return level.endsWith('_TRANSITIVE') ? same.toReversed() : same.slice(-1)
}

/** Returns the problems with the first incompatible version, or an empty list if all versions are compatible. */
export function* incompatibilities(versions: readonly Version[], comparison: Comparison): Work<readonly string[]> {
  const { draft, config, limits } = comparison
  const { compatibilityLevel: level } = config
  yield* draft.read()
  if (level === 'NONE') return []
  if (versions.length > limits.comparedVersions)
    throw restErrors.notPermitted(
      `The schema would have to be compared with ${versions.length} versions, but at most ${limits.comparedVersions} are allowed. Delete old versions, or use a level without TRANSITIVE.`,
    )
  for (const version of versions) {
    const messages = yield* messagesAbout(version, comparison)
    if (messages.length > 0)
      return [...messages, `{oldSchemaVersion: ${version.version}}`, `{compatibility: '${level}'}`]
  }
  return []
}

function* messagesAbout(other: Version, comparison: Comparison): Work<readonly string[]> {
  const { schema, version } = other
  const { schemaType } = comparison.draft.given
  if (schema.schemaType !== schemaType)
    return [`{errorType:'TYPE_MISMATCH', description:'version ${version} is ${schema.schemaType}, not ${schemaType}'}`]
  const found = yield* compareWith(other, 'problems', comparison)
  return found.map(
    ({ type, path, description }) => `{errorType:'${type}', description:'${description}', path:'${path}'}`,
  )
}

/**
 * Compares the new schema with one existing version, which must have the same schema type. The compatibility level
 * decides whether to check backward, forward or both.
 */
export function* compareWith(
  { schema }: Version,
  about: CompatibilityCheck['about'],
  { draft, schemas, config }: Comparison,
): Work<readonly Incompatibility[]> {
  const read = yield* draft.read()
  const found: Incompatibility[] = []
  for (const isReader of [true, false]) {
    if (!reads(config.compatibilityLevel, isReader ? 'BACKWARD' : 'FORWARD')) continue
    for (const incompatibility of yield* problemsBetween(read, schema, { schemas, isReader, about }))
      found.push({ ...incompatibility, description: byAge(incompatibility.description, isReader) })
  }
  return found
}

/**
 * Replaces "the reader" and "the writer" in a message with "the new schema" and "the old schema", as appropriate. These
 * terms are clearer to a user who is registering a schema.
 */
export function byAge(description: string, isReaderNew: boolean): string {
  return description.replaceAll(
    /\bthe (reader|writer)(?:'s schema\b)?/g,
    (_, side: string) => `the ${(side === 'reader') === isReaderNew ? 'new' : 'old'} schema`,
  )
}

function reads(level: Level, direction: 'BACKWARD' | 'FORWARD'): boolean {
  return level.startsWith(direction) || level.startsWith('FULL')
}

const RESERVED = 'confluent:reserved'

function reservedBy(metadata: Metadata | null): readonly string[] {
  const names = metadata?.properties?.[RESERVED]?.split(',').map((name) => name.trim()) ?? []
  return names.filter((name) => name !== '')
}

/** Checks that no field uses a name that the metadata reserves, and that no earlier reservation is dropped. */
export function reservationProblems(
  fields: readonly string[],
  metadata: Metadata | null,
  previous: Version | undefined,
): readonly string[] {
  const reserved = reservedBy(metadata)
  const used = reserved.filter((name) => fields.includes(name))
  const removed = reservedBy(previous?.schema.metadata ?? null).filter((name) => !reserved.includes(name))
  return [
    ...used.map(
      (name) =>
        `{errorType:'FIELD_CONFLICTS_WITH_RESERVED_FIELD', description:'The schema uses the reserved field ${name}'}`,
    ),
    ...removed.map(
      (name) =>
        `{errorType:'RESERVED_FIELD_REMOVED', description:'The metadata of the schema have the reserved field ${name} removed, which version ${previous?.version} has'}`,
    ),
  ]
}
