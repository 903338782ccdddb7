// Chooses the placement of a key group. It must agree with the state that exists. Among those that do, the best one
// agrees with the producers, because each task then reads only its own partition.
import { isDeepStrictEqual } from 'node:util'
import type { Client, ConsumedRecord } from '@millrace/client'
import { isEnvironmentError } from '../../errors.ts'
import type { SinkNode, SourceNode } from '../../graph/node.ts'
import {
  hashingSink,
  inputsOfGroup,
  type KeyGroup,
  type Partitioner,
  PARTITIONERS,
  type PlacedSource,
  placedSources,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
} from '../../graph/placement.ts'
import type { Topology } from '../../graph/topology.ts'
import { keyText, withFieldOrder, withSortedFields } from '../../task/keys.ts'
import type { PartitionCounts } from '../topics.ts'
import { decodeKeys, hashOf, KeyEncoder } from './key-encoder.ts'
import { sampleRecords, sampleState, type StoredKey } from './samples.ts'

export interface ChoiceDeps {
  readonly client: Client
  readonly topology: Topology
  readonly settings: { readonly strictGuards: boolean }
}

/** What is known before the topics are read. */
export interface GroupFacts {
  readonly group: KeyGroup
  readonly stored: TopicPlacements
  /** The present partition counts of the inputs. */
  readonly sizes: PartitionCounts
  /** The number of tasks that the topics of the group allow. */
  readonly partitions: number
  /** Records that a task is about to process, or to write to a repartition topic. */
  readonly seen?: readonly ConsumedRecord[]
}

interface Sample {
  readonly source: SourceNode
  readonly size: number
  readonly records: readonly ConsumedRecord[]
}

interface Evidence {
  readonly samples: readonly Sample[]
  /** The samples without the records that the state has passed. Only the others can still reach a wrong task. */
  readonly unread: readonly Sample[]
  readonly state: readonly StoredKey[]
}

type WrittenKey = StoredKey & { readonly bytes: Uint8Array | null | undefined }
type Encoding = Pick<Placement, 'encoding' | 'fields'>
type Candidate = Placement & { readonly partitioner: Partitioner }

/** Returns the placements of a group's topics. It reads the topics only if one of them has no partitioner yet. */
export async function choosePlacements(deps: ChoiceDeps, facts: GroupFacts): Promise<TopicPlacements> {
  const { group, stored, sizes, partitions } = facts
  const sources = placedSources(deps.topology, group, partitions)
  const storedFor = ({ placedAs }: PlacedSource): Placement | undefined => placementOf(stored, placedAs)
  const known = sources.map(storedFor).find((found) => found?.partitioner !== undefined)
  const open = sources.filter((source) => storedFor(source)?.partitioner === undefined)
  // The records of a repartition topic are not sampled, because the application itself places them.
  const sampled = open.filter(({ role, topic }) => role !== 'repartition' || facts.seen?.[0]?.topic === topic)
  const evidence = await gatherEvidence(deps, facts, partitions === 1 ? [] : sampled, known === undefined)
  const { isScattered: _, ...chosen } = known ?? (await choose(deps, facts, evidence))
  const placements: [string, Placement][] = []
  for (const source of sources) {
    const { topic, role, placedAs } = source
    const own = open.includes(source) ? chosen : (storedFor(source) as Placement)
    const sample = evidence.unread.filter((unread) => unread.source.topic === topic)
    const hasStrays = isCandidate(own) && (await countStrays(own, sample, own.partitions)) > 0
    const canScatter = role !== 'repartition' && own.partitioner !== 'unknown'
    const isScattered = canScatter && (hasStrays || (sizes.get(topic) ?? 0) > own.partitions)
    placements.push([placedAs, isScattered ? { ...own, isScattered } : own])
  }
  return Object.fromEntries(placements)
}

async function gatherEvidence(
  { client, topology }: ChoiceDeps,
  { group, sizes, partitions, seen = [] }: GroupFacts,
  sources: readonly SourceNode[],
  needsState: boolean,
): Promise<Evidence> {
  const state = needsState && sources.length > 0 ? await sampleState(client, topology.name, group) : []
  const from = state.length === 0 ? [] : await client.admin.groups.offsets(topology.name)
  const samples: Sample[] = []
  for (const source of sources) {
    const { topic } = source
    const size = sizes.get(topic) ?? partitions
    const own = seen.filter((record) => record.topic === topic && record.key !== null)
    const read = source.role === 'repartition' ? [] : await sampleRecords(client, { topic, partitions: size }, from)
    const records = [...own, ...read]
    if (records.length > 0) samples.push({ source, size, records })
  }
  const isUnread = ({ topic, partition, offset }: ConsumedRecord): boolean =>
    offset >= (from.find((at) => at.topic === topic && at.partition === partition)?.offset ?? 0)
  return { samples, unread: samples.map((own) => ({ ...own, records: own.records.filter(isUnread) })), state }
}

async function choose({ topology, settings }: ChoiceDeps, facts: GroupFacts, evidence: Evidence): Promise<Placement> {
  const { group, stored, partitions } = facts
  const { samples, state } = evidence
  const [source = group.sources[0] as SourceNode] = placedSources(topology, group, partitions)
  const isOwnBytes = source.role === 'repartition' && source.key.schemaIds === undefined
  if (partitions === 1 || isOwnBytes) return { partitions, partitioner: 'murmur2' }
  // A step of an earlier release that runs without its detour relies on the partitions that the producers have chosen.
  if (topology.bypassed?.some(({ step }) => group.steps.some(({ name }) => name === step)) === true)
    return { partitions, partitioner: 'unknown' }
  // Only a record shows the schema and the field order with which a key is written.
  const needsRecord = source.key.schemaIds !== undefined || state.some(({ key }) => hasFields(key))
  if (samples.length === 0 && (state.length === 0 || needsRecord)) return { partitions }
  const [sink] = topicsOf(group).flatMap((topic) => hashingSink(topology, topic) ?? [])
  const isFixed = topicsOf(group).some((topic) => placementOf(stored, topic) !== undefined)
  const canShrink = state.length > 0 && !isFixed && group.sources.length === inputsOfGroup(group).length
  const [sampleKey] = samples[0] ? (await decodeKeys(samples[0].source.key, samples[0].records)).filter(isKey) : []
  const { preferred, others } = await findEncodings(samples, sampleKey, sink)
  const written = await findKeyBytes(state.length === 0 ? [] : samples)
  const fitting = await fitState([...preferred, ...others], {
    source,
    state: state.map(({ key, partition }) => ({
      key: withFieldOrder(key, sampleKey),
      bytes: hasFields(key) ? written.get(keyText(withSortedFields(key))) : null,
      partition,
    })),
    // The changelogs of earlier releases have as many partitions as their sub-topology had tasks, which can be more.
    counts: Array.from({ length: canShrink ? partitions : 1 }, (_, fewer) => partitions - fewer),
  })
  // An earlier release writes a repartition topic where murmur2 puts the bytes of its keys.
  const likeSink = fitting.find(
    ({ partitioner, encoding }) => partitioner === 'murmur2' && encoding === preferred[0]?.encoding,
  )
  if (sink !== undefined && likeSink !== undefined) return likeSink
  const isDeliberate = state.length === 0 && samples.every((sample) => sample.size === partitions && !isHashed(sample))
  if (isDeliberate && !settings.strictGuards) return { partitions, partitioner: 'unknown' }
  const strays = await Promise.all(fitting.map((candidate) => countStrays(candidate, samples)))
  return fitting[strays.indexOf(Math.min(...strays))] ?? { partitions, partitioner: 'unknown' }
}

/** Returns the encodings that keys may have. `preferred` has that of a repartition topic in their group. */
async function findEncodings(
  samples: readonly Sample[],
  key: unknown,
  sink: SinkNode | undefined,
): Promise<Record<'preferred' | 'others', Encoding[]>> {
  const ids = samples.flatMap(({ source, records }) =>
    records.flatMap(
      ({ topic, key: bytes, headers }) =>
        source.key.schemaIds?.of(bytes as Uint8Array, { topic, part: 'key', headers }) ?? [],
    ),
  )
  if (ids.length === 0) return { preferred: [], others: [{}] }
  const { source } = samples[0] as Sample
  const others = await Promise.all([...new Set(ids), 'json' as const].map((id) => withOrderOf(key, source, id)))
  if (sink === undefined || key === undefined) return { preferred: [], others }
  const context = { topic: sink.topic, part: 'key' } as const
  const id = await unlessInvalid(async () => {
    await sink.key.prepareEncode?.(key, context)
    return source.key.schemaIds?.of(sink.key.encode(key, context), context)
  })
  return { preferred: typeof id === 'number' ? [await withOrderOf(key, source, id)] : [], others }
}

/** Returns an encoding that has the field order of a key, if that order changes its bytes. */
async function withOrderOf(key: unknown, source: SourceNode, encoding: number | 'json'): Promise<Encoding> {
  const ordered = { encoding, fields: withoutValues(key) }
  const encode = (rule: Encoding) => unlessInvalid(async () => (await KeyEncoder.load(source, rule)).ofKey(key))
  return isDeepStrictEqual(await encode(ordered), await encode({ encoding })) ? { encoding } : ordered
}

function withoutValues(key: unknown): unknown {
  if (Array.isArray(key)) return key.map(withoutValues)
  if (!hasFields(key) || Object.getPrototypeOf(key) !== Object.prototype) return null
  return Object.fromEntries(Object.entries(key).map(([name, part]) => [name, withoutValues(part)]))
}

/**
 * Returns the bytes of the sampled keys by their text. A producer may encode a key differently than its format does.
 */
async function findKeyBytes(samples: readonly Sample[]): Promise<Map<string, Uint8Array | null | undefined>> {
  const written = new Map<string, Uint8Array | null | undefined>()
  for (const { source, records } of samples)
    for (const [at, key] of (await decodeKeys(source.key, records)).entries())
      if (hasFields(key)) written.set(keyText(withSortedFields(key)), records[at]?.key)
  return written
}

/** Returns the candidates that put each stored key where its state is, for the first count that has any. */
async function fitState(
  encodings: readonly Encoding[],
  facts: { readonly source: SourceNode; readonly state: readonly WrittenKey[]; readonly counts: readonly number[] },
): Promise<Candidate[]> {
  const { source, state, counts } = facts
  const hashed: { readonly rule: Omit<Candidate, 'partitions'>; readonly hashes: readonly number[] }[] = []
  for (const encoding of encodings)
    await unlessInvalid(async () => {
      const encoder = await KeyEncoder.load(source, encoding)
      const keys = await Promise.all(
        state.map(async ({ key, bytes }) => (bytes && encoding.encoding === undefined ? bytes : encoder.ofKey(key))),
      )
      for (const partitioner of PARTITIONERS)
        hashed.push({ rule: { partitioner, ...encoding }, hashes: keys.map((key) => hashOf(partitioner, key)) })
    })
  for (const partitions of counts) {
    const fitting = hashed.filter(({ hashes }) =>
      hashes.every((hash, at) => hash % partitions === state[at]?.partition),
    )
    if (fitting.length > 0) return fitting.map(({ rule }) => ({ partitions, ...rule }))
  }
  return []
}

/** Counts the records that are not where a candidate puts them among `partitions`, by default those of their topic. */
async function countStrays(candidate: Candidate, samples: readonly Sample[], partitions?: number): Promise<number> {
  let strays = 0
  for (const { source, size, records } of samples) {
    const keys = await (await KeyEncoder.load(source, candidate)).ofRecords(records)
    for (const [at, key] of keys.entries())
      if (key !== null && hashOf(candidate.partitioner, key) % (partitions ?? size) !== records[at]?.partition) strays++
  }
  return strays
}

/** Whether each record is where a known partitioner puts it, or did when the topic had fewer partitions. */
function isHashed({ size, records }: Sample): boolean {
  return records.every((record) => PARTITIONERS.some((partitioner) => highestCount(partitioner, record, size) > 0))
}

/** Returns the highest partition count up to `size` with which a partitioner puts a record where it is, or else 0. */
export function highestCount(partitioner: Partitioner, { key, partition }: ConsumedRecord, size: number): number {
  const hash = hashOf(partitioner, key as Uint8Array)
  for (let count = size; count > partition; count--) if (hash % count === partition) return count
  return 0
}

export function isCandidate(placement: Placement): placement is Candidate {
  return placement.partitioner !== undefined && placement.partitioner !== 'unknown'
}

function isKey(key: unknown): boolean {
  return key !== null
}

function hasFields(key: unknown): key is object {
  return typeof key === 'object' && key !== null && !(key instanceof Uint8Array)
}

/** Resolves with undefined if a format rejects a key or a schema. */
function unlessInvalid<T>(run: () => Promise<T>): Promise<T | undefined> {
  return run().catch((error: unknown) => (isEnvironmentError(error) ? Promise.reject(error as Error) : undefined))
}
