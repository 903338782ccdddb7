import type { Decision, NewRecord } from '../topic/registry-log.ts'
import { DEFAULT_CONTEXT, GLOBAL_CONTEXT, parseSubject, subjectOfReference } from './names.ts'
import { formerIdsRecords, highestIdsRecord, meaningRecords, retainedRecord, schemaRecord } from './records.ts'
import { restErrors } from './rest-error.ts'
import type { SchemaIndex } from './schema-index.ts'
import { checkWritable, settingDeletion } from './settings.ts'
import type { RegistryState } from './state.ts'
import type { Version } from './stored-schema.ts'

export interface SubjectDeletion {
  readonly subject: string
  /**
   * Whether to delete permanently. A permanent deletion must be preceded by a soft deletion. Soft-deleted schemas
   * remain readable by ID.
   */
  readonly permanent: boolean
}

export interface VersionDeletion extends SubjectDeletion {
  readonly version: number | 'latest'
}

/** Deletes a subject, and returns the deleted versions. */
export function deleteSubject(
  state: RegistryState,
  { subject, permanent }: SubjectDeletion,
): Decision<readonly number[]> {
  const all = state.schemas.versionsOf(subject)
  const live = state.schemas.live(subject)
  if (all.length === 0) throw restErrors.noSubject(subject)
  if (permanent && live.length > 0) throw restErrors.subjectNotDeleted(subject)
  if (!permanent && live.length === 0) throw restErrors.subjectDeleted(subject)
  checkWritable(state, subject)
  const versions = permanent ? all : live
  checkReferences(state, versions)
  const answer = versions.map(({ version }) => version)
  if (permanent) return { records: permanentDeletion(state, versions), answer }
  // The record applies to all versions up to this one. Include versions that were deleted earlier, because compaction
  // keeps only the last DELETE_SUBJECT record.
  const version = all.at(-1)?.version
  const record: NewRecord = { key: { keytype: 'DELETE_SUBJECT', subject, magic: 0 }, value: { subject, version } }
  return { records: [...clearedDeletion(state, subject), record], answer }
}

/**
 * Returns tombstones for SCHEMA records that another registry left in the topic when it removed their versions. Only
 * the subject's current DELETE_SUBJECT record hides those versions. Without tombstones, they would reappear once that
 * record is overwritten and compacted away.
 */
function clearedDeletion(state: RegistryState, subject: string): readonly NewRecord[] {
  const records = state.schemas
    .clearedVersions(subject)
    .flatMap((version) => versionDeletion(state, { subject, version }))
  return records.length === 0 ? [] : [...records, highestIdsRecord(state.schemas)]
}

function versionDeletion(
  state: RegistryState,
  { subject, version }: Pick<Version, 'subject' | 'version'>,
): readonly NewRecord[] {
  return state.keysOf({ keytype: 'SCHEMA', subject, version, magic: 1 }).map((key) => ({ key, value: null }))
}

export function deleteVersion(state: RegistryState, request: VersionDeletion): Decision<number> {
  const { subject, permanent } = request
  const all = state.schemas.versionsOf(subject)
  if (all.length === 0) throw restErrors.noSubject(subject)
  const candidates = permanent ? all : state.schemas.live(subject)
  const version =
    request.version === 'latest' ? candidates.at(-1) : all.find((known) => known.version === request.version)
  if (version === undefined) throw restErrors.noVersion(request.version)
  if (permanent && !version.deleted) throw restErrors.versionNotDeleted(subject, version.version)
  if (!permanent && version.deleted) throw restErrors.versionDeleted(subject, version.version)
  checkWritable(state, subject)
  checkReferences(state, [version])
  const referrers = state.schemas.referrersOf(subject, version.version)
  const isMeant = referrers.length > 0 && referrers.every(({ offset }) => offset > version.offset)
  const records = permanent
    ? permanentDeletion(state, [version])
    : [schemaRecord({ ...version, deleted: true, isMeant }), ...meaningRecords(state.schemas, [version])]
  return { records, answer: version.version }
}

/** Deletes a context. Contexts are created with their first subject, but are removed only by this call. */
export function deleteContext(state: RegistryState, context: string): Decision<null> {
  if (!listContexts(state).includes(context) || context === DEFAULT_CONTEXT) throw restErrors.noContext(context)
  if (state.schemas.contextNames.includes(context)) throw restErrors.contextNotEmpty(context)
  const inside = (settings: ReadonlyMap<string, unknown>): readonly string[] =>
    [...settings.keys()].filter((subject) => parseSubject(subject).context === context)
  const records = [
    ...inside(state.configs).flatMap((subject) => settingDeletion(state, 'CONFIG', subject)),
    ...inside(state.modes).flatMap((subject) => settingDeletion(state, 'MODE', subject)),
    ...state.keysOf({ keytype: 'CONTEXT', tenant: 'default', context, magic: 0 }).map((key) => ({ key, value: null })),
    highestIdsRecord(state.schemas, context),
    ...formerIdsRecords(state.schemas, context),
  ]
  return { records, answer: null }
}

export function listContexts({ namedContexts, schemas, configs, modes }: RegistryState): readonly string[] {
  const settings = [...configs.keys(), ...modes.keys()].map((subject) => parseSubject(subject).context)
  const all = new Set([DEFAULT_CONTEXT, ...namedContexts, ...schemas.contextNames, ...settings])
  all.delete(GLOBAL_CONTEXT)
  return [...all].sort()
}

function checkReferences({ schemas }: RegistryState, versions: readonly Version[]): void {
  for (const { subject, version } of versions) {
    const referrers = schemas
      .referrersOf(subject, version)
      .filter((referrer) => !referrer.deleted && !versions.includes(referrer))
    if (referrers.length > 0)
      throw restErrors.referenced(
        subject,
        version,
        referrers.map(({ schema }) => schema.id),
      )
  }
}

/**
 * Returns the versions in `deleted` that other schemas still reference, directly or transitively. References from
 * soft-deleted schemas count too, because consumers may still read records that use those schemas.
 */
function stillNeeded(schemas: SchemaIndex, deleted: readonly Version[]): ReadonlySet<Version> {
  const gone = new Set(deleted)
  const hasReferrer = ({ subject, version }: Version): boolean =>
    schemas.referrersOf(subject, version).some((referrer) => !gone.has(referrer))
  // A work list, which grows while the loop iterates over it.
  const needed = new Set(deleted.filter(hasReferrer))
  for (const { schema } of needed)
    for (const { subject, version } of schema.references) {
      const target = schemas.referenced(subjectOfReference(subject, schema.context), version)
      if (target !== null && gone.has(target)) needed.add(target)
    }
  return needed
}

/**
 * Returns the records that permanently delete these versions. Deleting the last version removes everything about the
 * subject, so that its name can be reused from scratch.
 */
function permanentDeletion(state: RegistryState, versions: readonly Version[]): readonly NewRecord[] {
  const [{ subject } = { subject: '' }] = versions
  const isLast = versions.length === state.schemas.versionsOf(subject).length
  const broken = isLast ? state.schemas.brokenVersions(subject) : []
  const retained = state.schemas.retainedVersions
  const needed = stillNeeded(state.schemas, [...versions, ...retained])
  return [
    ...[
      ...versions,
      ...broken.map((version) => ({ subject, version })),
      ...retained.filter((entry) => !needed.has(entry)),
    ].flatMap((entry) => versionDeletion(state, entry)),
    ...versions.filter((entry) => needed.has(entry)).map(retainedRecord),
    ...meaningRecords(state.schemas, versions),
    ...(isLast && state.configs.has(subject) ? settingDeletion(state, 'CONFIG', subject) : []),
    ...(isLast && state.modes.has(subject) ? settingDeletion(state, 'MODE', subject) : []),
    highestIdsRecord(state.schemas),
  ]
}
