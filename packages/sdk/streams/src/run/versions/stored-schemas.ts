// Keeps the schemas of an application's stored keys and values in its topology topic, with one record for each set of
// schemas that has run. The last record is the set that started last. See `task/writer-schemas.ts`.
import { hash } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { Client, ReaderSchema } from '@millrace/client'
import { changelogTopic, storesOf, type Topology, topologyTopic } from '../../graph/topology.ts'
import { type KnownSchemas, schemaTag, WriterSchemas } from '../../task/writer-schemas.ts'
import { findTopics } from '../topics.ts'

/** The header that holds a `SchemaSet`. It is compressed, so that large schemas fit the topic's size limit. */
export const SCHEMAS_HEADER = 'millrace-schemas'

/** The tags of the schemas of one topic. See `KnownSchemas.untagged`. */
export interface TopicTags {
  readonly key?: string | undefined
  readonly value?: string | undefined
  readonly untagged?: string | undefined
}

/** The schemas of one version of an application. */
export interface SchemaSet {
  /** See `schemasId`. */
  readonly id: string
  readonly topics: Readonly<Record<string, TopicTags>>
  readonly definitions: Readonly<Record<string, string>>
}

/** An application's own schemas, and those that have run before, oldest first. */
export interface SchemaHistory {
  readonly own: SchemaSet
  readonly earlier: readonly SchemaSet[]
}

interface Use {
  readonly topic: string
  readonly part: 'key' | 'value'
  readonly reader: ReaderSchema
}

/** Returns the schemas of everything that an application stores, or sends through a repartition topic. */
function schemaUses({ name, nodes }: Topology): Use[] {
  const uses = (topic: string, schemas: Record<Use['part'], ReaderSchema | undefined>): Use[] =>
    (['key', 'value'] as const).flatMap((part) => (schemas[part] ? [{ topic, part, reader: schemas[part] }] : []))
  const stores = nodes.flatMap(storesOf)
  const sources = nodes.filter((node) => node.kind === 'source')
  if (stores.length === 0 && sources.every(({ role }) => role !== 'repartition')) return []
  return [
    // Inputs come first, because a subject name strategy may need their topic to find the references of a schema.
    ...sources.flatMap(({ topic, key, value }) => uses(topic, { key: key.readerSchema, value: value.readerSchema })),
    ...stores.flatMap((store) =>
      uses(changelogTopic(name, store), { key: store.keys.schema, value: store.value.readerSchema }),
    ),
  ]
}

/** Identifies the schemas of a topology without loading them. Returns undefined if it has none. */
export function schemasId(topology: Topology): string | undefined {
  const ids = [...new Set(schemaUses(topology).map(({ reader }) => reader.id))]
  return ids.length === 0 ? undefined : schemaTag(ids.join())
}

/**
 * Loads the schemas of a topology, and tells its formats about those of other versions. Returns null if it has no
 * schemas.
 */
export async function loadSchemas(client: Client, topology: Topology): Promise<SchemaHistory | null> {
  const uses = schemaUses(topology)
  const byReader = Map.groupBy(uses, ({ reader }) => reader)
  for (const [reader, [first]] of byReader) await reader.load(first as Use)
  if (uses.every(({ reader }) => reader.definition === undefined)) return null
  const earlier = await readSchemaSets(client, topology.name)
  const topics: Record<string, TopicTags> = {}
  const definitions: Record<string, string> = {}
  for (const { topic, part, reader } of uses) {
    if (reader.definition === undefined) continue
    const tag = schemaTag(reader.definition)
    definitions[tag] = reader.definition
    const untagged = earlier.map((set) => set.topics[topic]?.untagged).find((found) => found !== undefined) ?? tag
    topics[topic] = { ...topics[topic], [part]: tag, ...(part === 'value' && { untagged }) }
  }
  const own = { id: schemasId(topology) ?? '', topics, definitions }
  const known: KnownSchemas = {
    definitions: new Map([...earlier, own].flatMap((set) => Object.entries(set.definitions))),
    untagged: new Map(Object.entries(topics).flatMap(([topic, { untagged }]) => (untagged ? [[topic, untagged]] : []))),
  }
  for (const reader of byReader.keys()) WriterSchemas.of(reader).learn(known)
  return { own, earlier }
}

export async function readSchemaSets(client: Client, application: string): Promise<SchemaSet[]> {
  const sets: SchemaSet[] = []
  const topic = topologyTopic(application)
  if ((await findTopics(client, [topic])).length === 0) return sets
  for await (const { headers } of client.consumer({ assign: [{ topic }], until: 'end' })) {
    const found = headers.find(({ key }) => key === SCHEMAS_HEADER)?.value
    if (found) sets.push(JSON.parse(inflateRawSync(found).toString()) as SchemaSet)
  }
  return sets
}

/** The record key of a set. Compaction keeps one record for each. */
export function setKey(set: SchemaSet | undefined): string {
  return `schemas ${hash('sha256', JSON.stringify(set?.topics ?? null), 'base64url').slice(0, 16)}`
}

/**
 * Stores a set of schemas as the one that started last. The record repeats the stored topology, because earlier library
 * releases take the last record of the topic for the topology, whatever its key.
 */
export async function storeSchemas(client: Client, application: string, set: SchemaSet): Promise<void> {
  const topic = topologyTopic(application)
  let last = null
  for await (const record of client.consumer({ assign: [{ topic }], until: 'end' }))
    if (record.value !== null && record.headers.every(({ key }) => key !== SCHEMAS_HEADER)) last = record
  // The topic is empty after a restore. The worker then stores its topology again, and restarts its tasks.
  if (last === null) return
  await using producer = client.producer({ lingerMs: 0, injectTraceContext: false })
  const headers = [...last.headers, { key: SCHEMAS_HEADER, value: deflateRawSync(JSON.stringify(set)) }]
  await producer.send({ topic, key: setKey(set), value: last.value, headers })
}
