// Members that commit only when their application does come and go, while their topic grows. The model knows where each
// partition ended when the group began, and how far it was read.
import { Draw, partitionKey } from '@millrace/base'
import { expect, inject, test } from 'vitest'
import { SeededRandom } from '../../../../../cluster/runtime/src/index.ts'
import type { Cluster } from '../../../src/cluster/cluster.ts'
import type { OwnedPartition } from '../../../src/consumer/cursor.ts'
import type { GroupOffsets } from '../../../src/group/offsets/group-offsets.ts'
import { GroupStart } from '../../../src/group/offsets/group-start.ts'
import { mergeHandovers, StartHandover } from '../../../src/group/offsets/start-handover.ts'

const TOPIC = { topic: 'orders', topicId: 'first' }

interface Member {
  readonly start: GroupStart
  readonly handover: StartHandover
}

class Partition {
  readonly id: typeof TOPIC & { readonly partition: number }
  readonly timestamps: number[] = []
  commit = { offset: -1, metadata: '' }
  owner: Member | null = null
  /** The first record that the group is owed. */
  first = 0
  startOffset = 0
  handled = 0

  constructor(partition: number) {
    this.id = { ...TOPIC, partition }
  }
}

class Group {
  readonly partitions = [new Partition(0), new Partition(1), new Partition(2)]
  readonly members: Member[] = []
  readonly wrongStarts: string[] = []
  nowMs = 1_000_000
  isOverdue = false
  private readonly draw: Draw

  constructor(draw: Draw) {
    this.draw = draw
  }

  get hasCommits(): boolean {
    return this.partitions.some(({ commit }) => commit.offset >= 0)
  }

  async join(): Promise<void> {
    if (this.members.length === 0 && !this.hasCommits) {
      this.isOverdue = false
      for (const partition of this.partitions) partition.first = partition.timestamps.length
    }
    const world = { now: () => this.nowMs, wallMs: () => this.nowMs, after: () => ({ cancel: () => undefined }) }
    const { signal } = new AbortController()
    const cluster = {
      world,
      retryPolicy: () => ({ world, signal, timeoutMs: 1 }),
      update: async () => new Map(),
      cachedTopic: () => ({ ...TOPIC, partitions: this.partitions.map(({ id }) => id) }),
      leader: () => 1,
    } as unknown as Cluster
    const fetch = async (): Promise<unknown> =>
      new Map(this.partitions.map(({ id, commit }) => [partitionKey(id), commit]))
    const settings = { from: 'latest', topics: [TOPIC.topic], commitStart: false } as const
    const start = new GroupStart(cluster, { fetch } as unknown as GroupOffsets, settings)
    const handover = new StartHandover(world)
    start.useHandover(handover)
    await start.recordPartitions([TOPIC.topic], signal)
    this.members.push({ start, handover })
  }

  async rebalance(): Promise<void> {
    for (const { id, owner, startOffset, handled, commit } of this.partitions) {
      const cursor = { ...id, queue: { handled }, range: { unresolvedStart: null } }
      owner?.handover.onReleased({ startOffset, committed: commit.offset, cursor } as OwnedPartition)
    }
    if (this.members.length === 0) return
    // The next rebalance may begin before the members have started their partitions.
    let owners = this.assign()
    while (this.draw.chance(20)) owners = this.assign()
    for (const [at, partition] of this.partitions.entries()) {
      const owner = owners[at] as Member
      const offset = await this.locate(partition, owner)
      const expected = this.expected(partition)
      if (offset !== expected) this.wrongStarts.push(`partition ${at} starts at ${offset} instead of ${expected}`)
      Object.assign(partition, { owner, startOffset: offset, handled: offset })
    }
  }

  private assign(): Member[] {
    const offers = this.members.map(({ handover }) => handover.offered)
    const { topics, starts } = mergeHandovers(offers, () => this.partitions.length)
    const owners = this.partitions.map(() => this.draw.pick(this.members))
    for (const member of this.members)
      member.handover.inherit({ topics, starts: starts.filter(({ partition }) => owners[partition] === member) })
    return owners
  }

  private expected(partition: Partition): number {
    const { commit, first, owner, handled, timestamps } = partition
    if (commit.offset >= 0) return commit.offset
    if (this.hasCommits || !this.isOverdue || owner === null) return first
    return this.members.includes(owner) ? handled : (partition.first = timestamps.length)
  }

  private async locate({ id, commit, timestamps }: Partition, { start }: Member): Promise<number> {
    start.readMark(id, commit)
    if (commit.offset >= 0) return commit.offset
    await start.loadMarks()
    const from = start.startPosition(id)
    if (typeof from === 'string') return from === 'earliest' ? 0 : timestamps.length
    return 'offset' in from ? from.offset : timestamps.filter((timestamp) => timestamp < from.timestamp).length
  }
}

test.each(Array.from({ length: 300 * inject('depth') }, (_, seed) => seed))(
  'each partition starts where the model expects it (seed %i)',
  async (seed) => {
    const draw = new Draw(new SeededRandom(`starts/${seed}`))
    const group = new Group(draw)
    const { partitions, members } = group
    const outage = draw.weighted({ none: 4, handlers: 1, commits: 1 })
    const isFailing = outage === 'handlers'
    const commits = outage === 'none' && draw.chance(60)
    for (let step = 0; step < 60; step++, group.nowMs += 10) {
      const action = draw.weighted({ write: 10, read: 5, commit: 1, join: 3, stop: 2, grow: 1, wait: 1 })
      const partition = draw.pick(partitions)
      const owner = members.find((member) => member === partition.owner)
      if (action === 'write') partition.timestamps.push(group.nowMs)
      if (action === 'grow') partitions.push(new Partition(partitions.length))
      if (action === 'join') await group.join()
      if (action === 'stop' && members.length > 0) members.splice(draw.between(0, members.length - 1), 1)
      if (action === 'join' || action === 'stop') await group.rebalance()
      if (owner === undefined || !['read', 'commit', 'wait'].includes(action)) continue
      if (!isFailing) partition.handled = partition.timestamps.length
      owner.handover.firstDelivered.record(TOPIC.topic)
      if (!isFailing) owner.handover.firstHandled.record(TOPIC.topic)
      if (action === 'wait') {
        for (const { handover } of members) {
          handover.firstDelivered.record(TOPIC.topic)
          if (!isFailing) handover.firstHandled.record(TOPIC.topic)
          if (outage === 'commits') handover.committing.add(TOPIC.topic)
        }
        group.nowMs += 3_600_000
        group.isOverdue = outage === 'none'
        if (draw.chance(50)) await group.rebalance()
      }
      if (action !== 'read' && commits)
        partition.commit = { offset: partition.handled, metadata: owner.start.mark(partition.id).metadata ?? '' }
    }
    expect(group.wrongStarts).toEqual([])
  },
)
