// An input that reaches state only through a repartition topic has independent tasks. Added partitions move a key from
// one of them to another, and its records could then overtake each other. If a step depends on their order, growth
// therefore scatters the input. Its tasks have no state by these keys, so any hash can divide the keys among them.
import type { Client } from '@millrace/client'
import type { Description, NodeDescription } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import {
  type KeyGroup,
  PARTITIONERS,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
} from '../../graph/placement.ts'
import { type ChoiceDeps, highestCount } from './choose-placement.ts'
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
  const before = stored[topic]?.partitions
  const hasMoved =
    before === undefined
      ? partitions > 1 && (await hasMovedKeys(deps, input))
      : partitions > before && !(await isKeyless(deps.client, input))
  return hasMoved
    ? { partitions, partitioner: 'murmur2', isForOrder: true, isScattered: true }
    : { partitions, isProvisional: true }
}

/** Whether a partitioner explains the unread records, but only if the topic once had fewer partitions. */
async function hasMovedKeys({ client, topology }: ChoiceDeps, input: Topic): Promise<boolean> {
  const from = (await client.admin.groups.offsets(topology.name)).filter(({ topic }) => topic === input.topic)
  const starts = new Map(from.map(({ partition, offset }) => [partition, offset]))
  const sample = await sampleRecords(client, input, from)
  const unread = sample.filter(({ partition, offset }) => offset >= (starts.get(partition) ?? 0))
  const areHashed = (minCount: number): boolean =>
    PARTITIONERS.some((hash) => unread.every((record) => highestCount(hash, record, input.partitions) >= minCount))
  return !areHashed(input.partitions) && areHashed(1)
}

/** Whether a topic has records, but no keys among the first and the last ones. */
async function isKeyless(client: Client, input: Topic): Promise<boolean> {
  const all = Array.from({ length: input.partitions }, (_, partition) => ({ topic: input.topic, partition }))
  const starts = await client.admin.partitionOffsets(all, 'earliest')
  const ends = await client.admin.partitionOffsets(all, 'last-stable')
  return ends.some((end, at) => end !== starts[at]) && (await sampleRecords(client, input)).length === 0
}
