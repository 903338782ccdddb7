// Migrates the state of releases before 0.5. They kept a key's state in the task of the partition that its producer had
// chosen, and 0.4 recorded a guess at the producers' partitioner. The state stays where it is. The migration lists the
// functions of a decoded key that could have put it there, and `explainingState` proves one by reading all state.
import type { Client, ConsumedRecord } from '@millrace/client'
import { isEnvironmentError } from '../../errors.ts'
import { HASHES, type SourceNode } from '../../graph/node.ts'
import { hashingSink, type KeyFunction, type KeyGroup, type Placement } from '../../graph/placement.ts'
import { changelogTopic, type Topology } from '../../graph/topology.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import { canonicalEncoding, decodeKeys, findTasks, keyEncoder } from '../partitions/key-encoder.ts'
import { readStoredKeys } from './proofs.ts'

export interface ReleasedFacts {
  readonly topology: Topology
  readonly group: KeyGroup
  readonly sizes: PartitionCounts
  readonly limit: number
  /** Whether only a single task keeps the order that the results need. */
  readonly isOrdered: boolean
  readonly members: readonly { readonly before: Placement | undefined }[]
}

/**
 * Lists the functions by which producers may have placed the state of a group. Those that explain most of the first
 * records come first, because little state can fit several. Without any state, a single task is possible too.
 */
export async function releasedFunctions(client: Client, facts: ReleasedFacts): Promise<KeyFunction[]> {
  const { topology, group, sizes, limit, members } = facts
  const stores = group.steps.flatMap((step) => step.stores)
  if (limit === 1 || stores.every((store) => !sizes.has(changelogTopic(topology.name, store)))) return []
  const recorded = members.find(({ before }) => before !== undefined && before.partitioner !== 'custom')?.before
  // The changelogs have as many partitions as their sub-topology had tasks, which can be more than the state had.
  const counts = recorded ? [recorded.partitions] : Array.from({ length: limit }, (_, fewer) => limit - fewer)
  const [source] = group.sources as [SourceNode]
  const records = await readFirstRecords(client, group, sizes)
  const ranked: { readonly candidate: KeyFunction; readonly fitting: number }[] = []
  for (const encoding of await findEncodings(client, facts, records)) {
    const encoder = await unlessInvalid(() => keyEncoder(source, encoding))
    for (const partitions of encoder ? counts : [])
      for (const partitioner of recorded ? [recorded.partitioner] : HASHES) {
        const candidate = { partitions, partitioner, ...encoding }
        const tasks = partitions === counts[0] ? await findTasks(source, candidate, records) : []
        ranked.push({ candidate, fitting: tasks.filter((task, at) => task === records[at]?.partition).length })
      }
  }
  const prefersOne = facts.isOrdered && !recorded && group.sources.every(({ role }) => role !== 'repartition')
  const rank = ({ partitions }: KeyFunction): number => (prefersOne && partitions === 1 ? limit + 1 : partitions)
  return ranked
    .toSorted((a, b) => rank(b.candidate) - rank(a.candidate) || b.fitting - a.fitting)
    .map(({ candidate }) => candidate)
}

const FIRST_RECORDS = 50

/** Stored keys have lost their field order and their schema, so only records show which are possible. */
async function readFirstRecords(
  client: Client,
  { sources }: KeyGroup,
  sizes: PartitionCounts,
): Promise<ConsumedRecord[]> {
  const found: ConsumedRecord[] = []
  for (const { topic } of sources)
    for (let partition = 0; partition < (sizes.get(topic) ?? 0); partition++) {
      const before = found.length
      for await (const record of client.consumer({ assign: [{ topic, partition }], until: 'end' }))
        if (record.key !== null && found.push(record) - before === FIRST_RECORDS) break
    }
  return found
}

type Encoding = Omit<KeyFunction, 'partitions' | 'partitioner'>

async function findEncodings(
  client: Client,
  facts: ReleasedFacts,
  records: readonly ConsumedRecord[],
): Promise<Encoding[]> {
  const [{ key: format, role }] = facts.group.sources as [SourceNode]
  const canonical = canonicalEncoding(format)
  const keys = [...(await findStoredKey(client, facts)), ...(await decodeKeys(format, records))]
  const ids = records.flatMap(
    ({ topic, key, headers }) => format.schemaIds?.of(key as Uint8Array, { topic, part: 'key', headers }) ?? [],
  )
  const spellings: Encoding[] =
    canonical.encoding === 'json'
      ? [{}, { isSpaced: true, isAscii: true }, { isSpaced: true }, { isAscii: true }].map((own) => ({
          ...canonical,
          ...own,
        }))
      : [
          ...Array.from(new Set([...ids, ...(await findSinkIds(facts, keys[0]))]), (encoding) => ({ encoding })),
          canonical,
        ]
  const orders: unknown[] = []
  for (const order of keys.map(withoutValues))
    if (order !== null && !orders.some((other) => JSON.stringify(other) === JSON.stringify(order))) orders.push(order)
  const ordered = orders.slice(0, FIRST_RECORDS).flatMap((fields) => spellings.map((own) => ({ ...own, fields })))
  // Before 0.2, the keys of a repartition topic were hashed and stored with their fields in the order that they had.
  return [...spellings, ...ordered, ...(role === 'repartition' && canonical.encoding !== undefined ? [{}] : [])]
}

/** Returns the IDs of the schemas with which the application writes a key to repartition topics, which may be empty. */
async function findSinkIds({ topology, group }: ReleasedFacts, key: unknown): Promise<number[]> {
  const ids = group.sources.map(({ topic, key: format }) =>
    unlessInvalid(async () => {
      const [sink, context] = [hashingSink(topology, topic), { topic, part: 'key' } as const]
      if (sink === undefined || format.schemaIds === undefined) return null
      await sink.key.prepareEncode?.(key, context)
      return format.schemaIds.of(sink.key.encode(key, context), context)
    }),
  )
  return (await Promise.all(ids)).flatMap((id) => id ?? [])
}

async function findStoredKey(client: Client, { topology, group }: ReleasedFacts): Promise<unknown[]> {
  for await (const stored of readStoredKeys(client, topology.name, group))
    for (const { key } of stored) if (key !== null) return [key]
  return []
}

function withoutValues(key: unknown): unknown {
  if (Array.isArray(key)) return key.map(withoutValues)
  if (typeof key !== 'object' || key === null || Object.getPrototypeOf(key) !== Object.prototype) return null
  return Object.fromEntries(Object.entries(key).map(([name, part]) => [name, withoutValues(part)]))
}

/** Resolves with undefined if a format rejects a key or a schema. */
function unlessInvalid<T>(run: () => Promise<T>): Promise<T | undefined> {
  return run().catch((error: unknown) => (isEnvironmentError(error) ? Promise.reject(error as Error) : undefined))
}
