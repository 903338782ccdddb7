import { type DecodedPart, type DecodedRecord, readPage, type RecordDecoder, type RecordPart } from '@millrace/query'
import { buildUrl, type PageRequest } from '../../page.ts'
import { subjectFilter, userRegistry } from '../../schemas/user-schemas.ts'

/** The record that a URL opens, or the next one if there is none at its offset. */
export interface OpenedRecord {
  readonly partition: number
  readonly offset: number
  /** Null if there are no records from this offset on. */
  readonly next: DecodedRecord | null
  readonly schemas: Readonly<Record<RecordPart, SchemaLink | null>>
}

/** Where the schema of a key or value is registered. */
export interface SchemaLink {
  readonly name: string
  /** Null if no subject has it any more. */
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
  const [next = null] = await decoder.decodeAll(records)
  const schemaOf = async (part: RecordPart): Promise<SchemaLink | null> =>
    findSchemaLink(request, `${topic}-${part}`, next?.decoded[part] ?? null)
  const [key, value] = await Promise.all([schemaOf('key'), schemaOf('value')])
  return { partition, offset, next, schemas: { key, value } }
}

/** Records carry only the schema id. If several subjects have it, the topic's subject is preferred. */
async function findSchemaLink(
  request: PageRequest,
  usual: string,
  part: DecodedPart | null,
): Promise<SchemaLink | null> {
  const id = part?.schemaId ?? null
  const schemas = userRegistry(request)
  if (schemas === null || id === null) return null
  // The record can be shown without the name.
  const all = await Promise.all([schemas.admin.versionsWithId(id, usual), subjectFilter(request)]).then(
    ([versions, sees]) => versions.filter(({ subject }) => sees(subject)),
    () => [],
  )
  const registration = all.find(({ subject }) => subject === usual) ?? all[0]
  if (registration === undefined) return { name: `schema ${id}`, address: null }
  const { subject, version } = registration
  return { name: `${subject}, version ${version}`, address: buildUrl(['schemas', subject], { version }) }
}
