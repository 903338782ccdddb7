// A partition is packed into one flat array, because an object with nested lists needs several times the memory. The
// layout is: leader, leader epoch, partition epoch, replicas, directories, ISR, and then each optional field that is
// set.
//
// The three lists are prefixed with their length. Each optional field is prefixed with a tag that holds its index in
// `OPTIONAL` and, for a list, its length.
import type { Uuid } from '@millrace/base'
import type { PartitionImage } from './image.ts'

/** The state of a partition without its topic and number. It is never modified, so images share it. */
export type PackedPartition = readonly unknown[]

/** The limit on interned directory ids, which is more than any cluster has at one time. */
const MAX_SHARED_IDS = 65_536
const FIRST_LIST = 3
const OPTIONAL = [
  'elr',
  'lastKnownElr',
  'addingReplicas',
  'removingReplicas',
  'keptEpochs',
  'uncompared',
  'rebuilding',
  'leaderRecovery',
  'lastNonIsrElectionEpoch',
  'lostFromEpoch',
  'lostToEpoch',
  'staleLeaderEpoch',
] as const
/**
 * A shared empty array. It is not frozen, because V8 stops inlining array methods at call sites that have seen a frozen
 * array.
 */
const NONE: readonly never[] = []

/** Packs partitions, and interns their directory ids. */
export class PartitionPacker {
  private readonly ids = new Map<Uuid, Uuid>()
  private readonly buffer: unknown[] = []
  private length = 0

  /** Packs a partition. `old` is its previous state, whose directory ids are already interned. */
  pack(partition: PartitionImage, old: PartitionImage | null): PackedPartition {
    this.length = 0
    this.put(partition.leader)
    this.put(partition.leaderEpoch)
    this.put(partition.partitionEpoch)
    this.putList(partition.replicas)
    this.put(partition.directories.length)
    for (const id of partition.directories) this.put(partition.directories === old?.directories ? id : this.intern(id))
    this.putList(partition.isr)
    this.putOptional(partition)
    return this.buffer.slice(0, this.length)
  }

  private putOptional(partition: PartitionImage): void {
    this.listField('elr', partition.elr)
    this.listField('lastKnownElr', partition.lastKnownElr)
    this.listField('addingReplicas', partition.addingReplicas)
    this.listField('removingReplicas', partition.removingReplicas)
    this.listField('keptEpochs', partition.keptEpochs)
    this.listField('uncompared', partition.uncompared)
    this.listField('rebuilding', partition.rebuilding)
    this.field('leaderRecovery', partition.leaderRecovery, 'recovered')
    this.field('lastNonIsrElectionEpoch', partition.lastNonIsrElectionEpoch, 0)
    this.field('lostFromEpoch', partition.lostFromEpoch, 0)
    this.field('lostToEpoch', partition.lostToEpoch, 0)
    this.field('staleLeaderEpoch', partition.staleLeaderEpoch, 0)
  }

  private listField(name: (typeof OPTIONAL)[number], list: readonly unknown[]): void {
    if (list.length === 0) return
    this.put(list.length * OPTIONAL.length + OPTIONAL.indexOf(name))
    for (const item of list) this.put(item)
  }

  private field<T>(name: (typeof OPTIONAL)[number], value: T, usual: T): void {
    if (value === usual) return
    this.put(OPTIONAL.indexOf(name))
    this.put(value)
  }

  private putList(list: readonly unknown[]): void {
    this.put(list.length)
    for (let at = 0; at < list.length; at++) this.put(list[at])
  }

  private put(value: unknown): void {
    this.buffer[this.length++] = value
  }

  private intern(id: Uuid): Uuid {
    const known = this.ids.get(id)
    if (known !== undefined) return known
    // Clear the intern table when it is full, to forget the ids of directories that no longer exist. Ids that are still
    // in use get interned again, at the cost of one duplicate string each.
    if (this.ids.size >= MAX_SHARED_IDS) this.ids.clear()
    this.ids.set(id, id)
    return id
  }
}

/** Builds a new object from a packed partition. */
export function unpack(
  packed: PackedPartition,
  topic: { readonly id: Uuid; readonly name: string },
  partition: number,
): PartitionImage {
  const directoriesAt = afterList(packed, FIRST_LIST)
  const isrAt = afterList(packed, directoriesAt)
  const image: PartitionImage = {
    topicId: topic.id,
    topic: topic.name,
    partition,
    replicas: brokersAt(packed, FIRST_LIST),
    directories: idsAt(packed, directoriesAt),
    isr: brokersAt(packed, isrAt),
    elr: NONE,
    lastKnownElr: NONE,
    addingReplicas: NONE,
    removingReplicas: NONE,
    leader: packed[0] as number,
    leaderEpoch: packed[1] as number,
    partitionEpoch: packed[2] as number,
    leaderRecovery: 'recovered',
    lastNonIsrElectionEpoch: 0,
    lostFromEpoch: 0,
    lostToEpoch: 0,
    keptEpochs: NONE,
    staleLeaderEpoch: 0,
    uncompared: NONE,
    rebuilding: NONE,
  }
  const optionalAt = afterList(packed, isrAt)
  if (optionalAt < packed.length) readOptional(packed, optionalAt, image)
  return image
}

function readOptional(packed: PackedPartition, from: number, into: Record<keyof PartitionImage, unknown>): void {
  for (let at = from; at < packed.length;) {
    const tag = packed[at++] as number
    const length = Math.floor(tag / OPTIONAL.length)
    into[OPTIONAL[tag % OPTIONAL.length] as keyof PartitionImage] =
      length > 0 ? packed.slice(at, at + length) : packed[at]
    at += Math.max(1, length)
  }
}

function afterList(packed: PackedPartition, at: number): number {
  return at + 1 + (packed[at] as number)
}

function listAt(packed: PackedPartition, at: number): readonly unknown[] {
  return packed.slice(at + 1, afterList(packed, at))
}

/**
 * Unpacks a list of broker ids with array literals, which are several times faster than `slice`. Directories have a
 * separate function, because V8 optimizes each literal for one element type.
 */
function brokersAt(packed: PackedPartition, at: number): readonly number[] {
  const items = packed as readonly number[]
  if (items[at] === 3) return [items[at + 1]!, items[at + 2]!, items[at + 3]!]
  if (items[at] === 2) return [items[at + 1]!, items[at + 2]!]
  if (items[at] === 0) return NONE
  return items[at] === 1 ? [items[at + 1]!] : (listAt(packed, at) as readonly number[])
}

function idsAt(packed: PackedPartition, at: number): readonly Uuid[] {
  const items = packed as readonly Uuid[]
  return packed[at] === 3 ? [items[at + 1]!, items[at + 2]!, items[at + 3]!] : (listAt(packed, at) as readonly Uuid[])
}
