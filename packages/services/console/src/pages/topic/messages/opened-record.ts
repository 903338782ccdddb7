import { setTimeout as sleep } from 'node:timers/promises'
import { type DecodedPart, type DecodedRecord, readPage, type RecordDecoder, type RecordPart } from '@millrace/query'
import { buildUrl, type PageRequest } from '../../page.ts'
import { REGISTRY_WAIT_MS, subjectFilter, userRegistry } from '../../schemas/user-schemas.ts'

/**
 * The record that the URL selects for the side pane. If no record exists at the selected offset, this holds the next
 * record.
 */
export interface OpenedRecord {
  readonly partition: number
  readonly offset: number
  /** The first record at or after the offset, or null if there is none. */
  readonly next: DecodedRecord | null
  readonly schemas: Readonly<Record<RecordPart, SchemaLink | null>>
}

/** Where the schema of a key or value is registered. */
export interface SchemaLink {
  readonly name: string
  /** The URL of the subject's page, or null if the schema is no longer in any subject. */
  readonly address: string | null
}

interface Wanted {
  readonly partition: number
  readonly offset: number
  readonly decoder: RecordDecoder
}

export async function openRecord(request: PageRequest, { partition, offset, decoder }: Wanted): Promise<OpenedRecord> {
  const { params, visitor, signal } = request
  const topic = params['topic'] ?? ''
  const at = { after: { [partition]: offset } }
  const { records } = await readPage(visitor.client, { topic, at, partitions: [partition], count: 1, signal })
  const [next = null] = await decoder.decodeAll(records, { waitMs: REGISTRY_WAIT_MS })
  const schemaOf = async (part: RecordPart): Promise<SchemaLink | null> =>
    findSchemaLink(request, `${topic}-${part}`, next?.decoded[part] ?? null)
  const [key, value] = await Promise.all([schemaOf('key'), schemaOf('value')])
  return { partition, offset, next, schemas: { key, value } }
}

/**
 * Finds the subject for a record's schema ID. If the schema is registered under several subjects, the subject named
 * after the topic (`usual`) is preferred.
 */
async function findSchemaLink(
  request: PageRequest,
  usual: string,
  part: DecodedPart | null,
): Promise<SchemaLink | null> {
  const id = part?.schemaId ?? null
  const schemas = userRegistry(request)
  if (schemas === null || id === null) return null
  // Ignore errors, because the record can be shown without its subject.
  const lookup = Promise.all([schemas.admin.versionsWithId(id, usual), subjectFilter(request)]).then(
    ([versions, sees]) => versions.filter(({ subject }) => sees(subject)),
    () => [],
  )
  const all = await Promise.race([lookup, sleep(REGISTRY_WAIT_MS, [], { ref: false })])
  const registration = all.find(({ subject }) => subject === usual) ?? all[0]
  if (registration === undefined) return { name: `schema ${id}`, address: null }
  const { subject, version } = registration
  return { name: `${subject}, version ${version}`, address: buildUrl(['schemas', subject], { version }) }
}
