// An input that reaches state only through a repartition topic has independent tasks. Added partitions move a key from
// one of them to another, and its records could then overtake each other. If a step depends on their order, growth
// therefore scatters the input. Each key stays with its task, whose watermark has not passed the key's unread records.
import type { Client, ConsumedRecord, NewOffset } from '@millrace/client'
import type { Description, NodeDescription } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import {
  type KeyGroup,
  type Partitioner,
  PARTITIONERS,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
} from '../../graph/placement.ts'
import { wasSetManually } from '../resume/offset-metadata.ts'
import { type ChoiceDeps, highestCount } from './choose-placement.ts'
import { partitionBy } from './key-encoder.ts'
import { sampleRecords } from './samples.ts'

const COMMUTATIVE: ReadonlySet<string> = new Set(['count', 'sum', 'avg', 'min', 'max'])

interface Topic {
  readonly topic: string
  readonly partitions: number
}

/** Returns the inputs that are in no key group, but feed a step whose state depends on the order of their records. */
export function orderedInputs(description: Description, groups: readonly KeyGroup[]): string[] {
  const lineage = new Lineage(description)
  const others = new Set([...lineage.repartitions, ...groups.flatMap(topicsOf)])
  return lineage.topics.filter((topic) => !others.has(topic) && lineage.fedBy([topic]).some(needsOrder))
}

/** A join pairs records by their times, or reads tables, which are steps of their own. */
function needsOrder({ type, kinds }: NodeDescription): boolean {
  return type !== 'join' && kinds?.split(', ').every((kind) => COMMUTATIVE.has(kind)) !== true
}

/** Returns the placement of one of the `orderedInputs`, which is provisional until its keys have moved. */
export async function placeOrdered(deps: ChoiceDeps, input: Topic, stored: TopicPlacements): Promise<Placement> {
  const { topic, partitions } = input
  const fixed = placementOf(stored, topic)
  if (fixed !== undefined)
    return partitions > fixed.partitions ? { partitioner: 'murmur2', ...fixed, isScattered: true } : fixed
  const { client, topology } = deps
  const provisional = { partitions, isProvisional: true }
  const before = stored[topic]?.partitions
  const commits = (await client.admin.groups.offsets(topology.name)).filter((commit) => commit.topic === topic)
  // A reset of the offsets can lead back to records from before the recorded partition count.
  const isUnchanged = before === partitions && commits.length > 0 && !commits.some(wasSetManually)
  if (partitions === 1 || isUnchanged) return provisional
  // A version that needs no order records no count, but its commits show that it had tasks for the added partitions.
  const isRecorded =
    before !== undefined && commits.every((commit) => commit.partition < before || wasSetManually(commit))
  const tasks = isRecorded ? Math.min(before, partitions) : partitions
  const wasEmpty = await isEmpty(client, input)
  const sample = await sampleRecords(client, input, commits)
  const hasMoved = tasks < partitions ? wasEmpty || sample.length > 0 : hasMovedKeys(sample, commits, partitions)
  if (!hasMoved) return provisional
  return {
    partitions: tasks,
    partitioner: findPartitioner(sample, [tasks, partitions]),
    isForOrder: true,
    isScattered: true,
  }
}

/** Whether a partitioner explains the unread records, but only if the topic once had fewer partitions. */
function hasMovedKeys(sample: readonly ConsumedRecord[], commits: readonly NewOffset[], partitions: number): boolean {
  const starts = new Map(commits.map(({ partition, offset }) => [partition, offset]))
  const unread = sample.filter(({ partition, offset }) => offset >= (starts.get(partition) ?? 0))
  const areHashed = (minCount: number): boolean =>
    PARTITIONERS.some((hash) => unread.every((record) => highestCount(hash, record, partitions) >= minCount))
  return !areHashed(partitions) && areHashed(1)
}

/** Returns the partitioner that explains most records with one of these partition counts. */
function findPartitioner(sample: readonly ConsumedRecord[], counts: readonly number[]): Partitioner {
  const fits = (hash: Partitioner, { key, partition }: ConsumedRecord): boolean =>
    counts.some((count) => partitionBy(hash, key as Uint8Array, count) === partition)
  const explained = PARTITIONERS.map((hash) => sample.filter((record) => fits(hash, record)).length)
  return PARTITIONERS[explained.indexOf(Math.max(...explained))] ?? 'murmur2'
}

/** Whether a topic has no records, so that nothing shows whether its producers write keys. */
async function isEmpty(client: Client, input: Topic): Promise<boolean> {
  const all = Array.from({ length: input.partitions }, (_, partition) => ({ topic: input.topic, partition }))
  const starts = await client.admin.partitionOffsets(all, 'earliest')
  const ends = await client.admin.partitionOffsets(all, 'last-stable')
  return ends.every((end, at) => end === starts[at])
}
