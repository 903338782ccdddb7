import type { Metadata } from './contract.ts'
import type { Draft } from './draft.ts'
import { knownVersion } from './matching.ts'
import { DEFAULT_CONTEXT, parseSubject, subjectFilter, writeSubject } from './names.ts'
import type { ParsedSchemas } from './parsed-schemas.ts'
import { restErrors } from './rest-error.ts'
import { configFor } from './settings.ts'
import type { RegistryState } from './state.ts'
import type { StoredSchema, Version } from './stored-schema.ts'
import type { Work } from './work.ts'

export interface Listing {
  readonly deleted: boolean
  readonly deletedOnly: boolean
}

/** Lists a subject's versions, with or without deleted versions as requested. */
export function listVersions(
  { schemas }: RegistryState,
  subject: string,
  { deleted, deletedOnly }: Listing,
): readonly Version[] {
  if (deletedOnly) return schemas.versionsOf(subject).filter((version) => version.deleted)
  return deleted ? schemas.versionsOf(subject) : schemas.live(subject)
}

export function listSubjects(state: RegistryState, prefix: string, listing: Listing): readonly string[] {
  const isWanted = subjectFilter(prefix)
  return state.schemas.names.filter((subject) => {
    if (!isWanted(parseSubject(subject))) return false
    // A subject counts as deleted when it has no live versions.
    if (listing.deletedOnly) return state.schemas.live(subject).length === 0
    return listVersions(state, subject, listing).length > 0
  })
}

export function getVersion(
  state: RegistryState,
  {
    subject,
    version,
    deleted,
  }: { readonly subject: string; readonly version: number | 'latest'; readonly deleted: boolean },
): Version {
  // Also find versions that are permanently deleted but still referenced. Consumers of old records need them to resolve
  // the references of soft-deleted schemas.
  const referenced = deleted && version !== 'latest' ? state.schemas.referenced(subject, version) : null
  if (referenced !== null) return referenced
  const versions = listVersions(state, subject, { deleted, deletedOnly: false })
  if (versions.length === 0) throw restErrors.noSubject(subject)
  const found = version === 'latest' ? versions.at(-1) : versions.find((known) => known.version === version)
  if (found === undefined) throw restErrors.noVersion(version)
  return found
}

/**
 * Looks up a schema by ID. IDs are unique only within a context, so the context is taken from `subject`. For a name
 * without a context prefix, such as `orders`, all contexts are searched for an `orders` subject that uses the ID.
 */
export function schemaWithId({ schemas, broken }: RegistryState, id: number, subject: string): StoredSchema {
  const { context, name } = parseSubject(subject)
  const own = schemas.findById(context, id, subject)
  if (own !== null && schemas.usesOf(own).some((version) => version.subject === subject)) return own
  const others = context === DEFAULT_CONTEXT && name !== '' ? schemas.contextNames : []
  for (const other of others) {
    const wanted = writeSubject({ context: other, name })
    const schema = schemas.findById(other, id, wanted)
    if (schema !== null && schemas.usesOf(schema).some((version) => version.subject === wanted)) return schema
  }
  if (own !== null) return own
  const record = broken.find((entry) => entry.id === id && parseSubject(entry.subject ?? '').context === context)
  throw record === undefined ? restErrors.noSchema(id) : restErrors.brokenSchema(id, record)
}

/**
 * Whether `schemaWithId` fell back to the default context's schema, because no subject with this name uses the ID. Such
 * a result is not final, since the subject could still register that ID in another context.
 */
export function isFallback(state: RegistryState, schema: StoredSchema, subject: string): boolean {
  const { context, name } = parseSubject(subject)
  if (context !== DEFAULT_CONTEXT || name === '' || state.schemas.contextNames.length < 2) return false
  return usesOf(state, schema, { subject, deleted: true }).length === 0
}

/** Returns the versions that use a schema, optionally only in one subject. */
export function usesOf(
  { schemas }: RegistryState,
  schema: StoredSchema,
  { subject, deleted }: { readonly subject: string; readonly deleted: boolean },
): readonly Version[] {
  const { name } = parseSubject(subject)
  return schemas
    .usesOf(schema)
    .filter((version) => (deleted || !version.deleted) && (name === '' || parseSubject(version.subject).name === name))
}

/**
 * Picks the subject and version to report for a schema. Prefers the requested subject, and falls back to the first
 * subject that the user may read. Within that subject, picks the latest version with this schema.
 */
export function mainUse(
  { schemas }: RegistryState,
  schema: StoredSchema,
  { subject: asked, reads }: { readonly subject: string; readonly reads: (version: Version) => boolean },
): Version | null {
  const latest = (subject: string): Version | null => {
    const own = schemas.versionsOf(subject).filter((version) => version.schema === schema && reads(version))
    return own.findLast(({ deleted }) => !deleted) ?? own.at(-1) ?? null
  }
  const own = latest(writeSubject({ context: schema.context, name: parseSubject(asked).name }))
  if (own !== null) return own
  const uses = schemas.usesOf(schema)
  const first = uses.find((use) => !use.deleted && reads(use)) ?? uses.find(reads)
  return first === undefined ? null : latest(first.subject)
}

export interface LookupRequest extends Listing {
  readonly subject: string
  readonly draft: Draft
  readonly normalize: boolean
}

/** Finds the version under which the client's schema is registered. */
export function* lookUp(state: RegistryState, schemas: ParsedSchemas, request: LookupRequest): Work<Version> {
  const { subject, draft } = request
  const versions = listVersions(state, subject, request)
  if (versions.length === 0) throw restErrors.noSubject(subject)
  if (draft.isEmpty) throw restErrors.noSchema()
  const normalize = request.normalize || configFor(state, subject).normalize === true
  const found = yield* knownVersion(versions, draft.given, { draft, schemas, normalize })
  if (found === null) throw restErrors.noSchema()
  return found
}

/** The latest version whose metadata have these properties. */
export function withProperties(
  versions: readonly Version[],
  properties: readonly (readonly [string, string])[],
): Version {
  const has = (metadata: Metadata | null): boolean =>
    properties.every(([name, value]) => metadata?.properties?.[name] === value)
  const found = versions.findLast(({ schema }) => has(schema.metadata))
  if (found === undefined) throw restErrors.noSchema()
  return found
}
