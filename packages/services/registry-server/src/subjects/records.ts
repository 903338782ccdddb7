import type { NewRecord } from '../topic/registry-log.ts'
import { encodeKey } from '../topic/schema-key.ts'
import { DEFAULT_CONTEXT } from './names.ts'
import type { SchemaIndex } from './schema-index.ts'
import type { RegistryState } from './state.ts'
import type { NewVersion, Version } from './stored-schema.ts'

/** A record as Confluent's registry writes it: without a type for Avro, and without what is empty. */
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

/** For a version that is deleted permanently, but still referred to. Other registries treat it as a soft deleted one. */
export function retainedRecord(version: NewVersion): NewRecord {
  const { key, value } = schemaRecord({ ...version, deleted: true })
  return { key, value: { ...(value as object), retained: true } }
}

/** A context gets a record with its first subject. */
export function contextRecords({ namedContexts }: RegistryState, context: string): readonly NewRecord[] {
  if (context === DEFAULT_CONTEXT || namedContexts.has(context)) return []
  const tenant = 'default'
  return [{ key: { keytype: 'CONTEXT', tenant, context, magic: 0 }, value: { tenant, context } }]
}

/** After compaction nothing else would show which ids were assigned, and a new schema could get one that old records have. */
export function highestIdsRecord(schemas: SchemaIndex, without: string | null = null): NewRecord {
  const ids = Object.entries(schemas.highestIds).filter(([context]) => context !== without)
  return { key: { keytype: 'NOOP', magic: 0 }, value: { highestIds: Object.fromEntries(ids) } }
}

/** With a key of its own, because one record could not hold all contexts that were ever deleted. */
export function formerIdsRecords(schemas: SchemaIndex, context: string): readonly NewRecord[] {
  const id = schemas.highestId(context)
  return id === 0 ? [] : [{ key: { keytype: 'NOOP', context, magic: 0 }, value: { highestIds: { [context]: id } } }]
}

/** For highest ids that compaction would free, because another registry has deleted their versions without a record of them. */
export function unrecordedIdsRecords({ schemas, recordedIds }: RegistryState): readonly NewRecord[] {
  const isRecorded = (context: string): boolean =>
    [null, context].some((owner) => Number(recordedIds.get(owner)?.[context]) >= schemas.highestId(context))
  return schemas.contextsAboveTheirIds.flatMap((context) =>
    isRecorded(context) ? [] : formerIdsRecords(schemas, context),
  )
}

/** An id that several schemas share resolves to the one that was written last. These records follow those of a deletion, so that it stays the same one. */
export function meaningRecords(schemas: SchemaIndex, deleted: readonly Version[]): readonly NewRecord[] {
  const shared = deleted.filter(({ schema }) => schemas.sharesId(schema))
  const meant = new Set(shared.flatMap(({ schema }) => schemas.findById(schema.context, schema.id) ?? []))
  return [...meant].flatMap((schema) => {
    const kept = schemas.usesOf(schema).find((use) => !deleted.includes(use))
    if (kept === undefined) return []
    // A key in bytes, because logs of changes leave such records out.
    const key = encodeKey({ keytype: 'SCHEMA', subject: kept.subject, version: kept.version, magic: 1 })
    return [{ key, value: schemaRecord(kept).value }]
  })
}
