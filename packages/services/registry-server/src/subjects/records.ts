import type { NewRecord } from '../topic/registry-log.ts'
import { encodeKey } from '../topic/schema-key.ts'
import { DEFAULT_CONTEXT } from './names.ts'
import type { SchemaIndex } from './schema-index.ts'
import type { RegistryState } from './state.ts'
import type { NewVersion, Version } from './stored-schema.ts'

/** Builds a SCHEMA record as Confluent's registry does, omitting empty members and the default type AVRO. */
export function schemaRecord({ subject, version, deleted, isMeant, schema: stored }: NewVersion): NewRecord {
  const { id, schemaType, references, metadata, ruleSet, schema } = stored
  const value = {
    subject,
    version,
    id,
    ...(schemaType !== 'AVRO' && { schemaType }),
    ...(references.length > 0 && { references }),
    ...(metadata !== null && { metadata }),
    ...(ruleSet !== null && { ruleSet }),
    schema,
    deleted,
    ...(isMeant === true && { meant: true }),
  }
  return { key: { keytype: 'SCHEMA', subject, version, magic: 1 }, value }
}

/**
 * Builds the record of a version that is permanently deleted but still referenced. Other registries read it as
 * soft-deleted.
 */
export function retainedRecord(version: NewVersion): NewRecord {
  const { key, value } = schemaRecord({ ...version, deleted: true })
  return { key, value: { ...(value as object), retained: true } }
}

/** Returns the record that creates a context, or nothing if the context exists. */
export function contextRecords({ namedContexts }: RegistryState, context: string): readonly NewRecord[] {
  if (context === DEFAULT_CONTEXT || namedContexts.has(context)) return []
  const tenant = 'default'
  return [{ key: { keytype: 'CONTEXT', tenant, context, magic: 0 }, value: { tenant, context } }]
}

/**
 * Builds the record that stores the highest assigned schema IDs. Without it, the ID of a deleted schema could be reused
 * after compaction, while old records in other topics still carry that ID.
 */
export function highestIdsRecord(schemas: SchemaIndex, without: string | null = null): NewRecord {
  const ids = Object.entries(schemas.highestIds).filter(([context]) => context !== without)
  return { key: { keytype: 'NOOP', magic: 0 }, value: { highestIds: Object.fromEntries(ids) } }
}

/**
 * Records the highest ID of a deleted context under a separate key, because one record could not hold all deleted
 * contexts.
 */
export function formerIdsRecords(schemas: SchemaIndex, context: string): readonly NewRecord[] {
  const id = schemas.highestId(context)
  return id === 0 ? [] : [{ key: { keytype: 'NOOP', context, magic: 0 }, value: { highestIds: { [context]: id } } }]
}

/**
 * Builds records that save the highest assigned schema IDs, so that they are not reused after compaction. A context
 * needs such a record if its highest ID is neither in use nor already saved. That happens if another registry deleted
 * the schema.
 */
export function unrecordedIdsRecords({ schemas, recordedIds }: RegistryState): readonly NewRecord[] {
  const isRecorded = (context: string): boolean =>
    [null, context].some((owner) => Number(recordedIds.get(owner)?.[context]) >= schemas.highestId(context))
  return schemas.contextsAboveTheirIds.flatMap((context) =>
    isRecorded(context) ? [] : formerIdsRecords(schemas, context),
  )
}

/**
 * Keeps a deletion from changing which schema an ID refers to. If several schemas share an ID, the one whose record was
 * written last wins, and a deletion can change that order. The returned records write the current winner again.
 */
export function meaningRecords(schemas: SchemaIndex, deleted: readonly Version[]): readonly NewRecord[] {
  const shared = deleted.filter(({ schema }) => schemas.sharesId(schema))
  const meant = new Set(shared.flatMap(({ schema }) => schemas.findById(schema.context, schema.id) ?? []))
  return [...meant].flatMap((schema) => {
    const kept = schemas.usesOf(schema).find((use) => !deleted.includes(use))
    if (kept === undefined) return []
    // Pass the key as bytes. `RegistryChanges` skips such records, so this rewrite is not reported as a change by the
    // user.
    const key = encodeKey({ keytype: 'SCHEMA', subject: kept.subject, version: kept.version, magic: 1 })
    return [{ key, value: schemaRecord(kept).value }]
  })
}
