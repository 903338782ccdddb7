import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { CloseLimit } from '../closing.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { CommittedOffset } from '../cluster/committed-offsets.ts'
import { FOLLOWING, type Ownership } from '../consumer/lease.ts'
import type { Reading } from '../consumer/reading.ts'
import { KafkaError, mayContinue } from '../errors.ts'
import { nameOf, type TopicPartition } from '../records/topic-partition.ts'
import { isAccessError, needing } from '../security/authorization-error.ts'
import { sleep } from '../world.ts'
import type { PartitionReading } from './membership/assignment-reconciler.ts'
import type { Committer } from './offsets/committer.ts'
import type { GroupStart } from './offsets/group-start.ts'
import type { GroupOffsets } from './offsets/group-offsets.ts'
import type { GroupSettings } from './options.ts'

const RETRY_MS = 500
/** A committed offset is validated against its topic's id and leader epochs. Older metadata may lack those that another member has seen. */
const FRESH_MS = 1_000
/** Before a partition is revoked, records that later ones have overtaken are dispatched for at most this time. */
const DRAIN_MS = 15_000

export interface GroupPartitionsParts {
  readonly cluster: Cluster
  readonly reading: Reading
  readonly offsets: GroupOffsets
  readonly beginning: GroupStart
  readonly committer: Committer
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  /** Lets the application store and commit what it has buffered for revoked partitions. Never rejects. */
  readonly revoking: (partitions: readonly TopicPartition[]) => Promise<unknown>
  readonly fail: (error: unknown) => void
}

/** Starts partitions at the group's committed offsets, and releases them once their records are handled and committed. */
export class GroupPartitions implements PartitionReading {
  /** Whether a partition with records dispatched since the last transaction was revoked or lost. */
  hasLostProgress = false
  private readonly parts: GroupPartitionsParts
  private readonly rules: GroupSettings
  /** The partitions that this member has owned before, by name, with `lostAt` for their next ownership. */
  private readonly earlier = new Map<string, number>()
  /** The application is called once per partition, even if the consumer is closed meanwhile: it would otherwise store its buffered records twice. */
  private readonly revoking = new WeakMap<Ownership, Promise<unknown>>()

  constructor(parts: GroupPartitionsParts, rules: GroupSettings) {
    this.parts = parts
    this.rules = rules
  }

  /** Waits only for the group's first response: one partition must not keep the others from being read or revoked. */
  async start(partitions: readonly TopicPartition[]): Promise<void> {
    const { cluster, reading, signal } = this.parts
    const owners = partitions.map((place) => {
      const owner = reading.add(place, { ...FOLLOWING, topicId: ZERO_UUID, search: 'committed' })
      if (this.earlier.has(nameOf(place))) owner.lowest = Number.POSITIVE_INFINITY
      owner.lostAt = this.earlier.get(nameOf(place)) ?? 0
      return owner
    })
    const resume = async (): Promise<void> => {
      for (let left = owners.filter(isStarting); left.length > 0; left = left.filter(isStarting)) {
        await sleep(cluster.world, RETRY_MS, signal)
        if (!signal.aborted) await this.tryToStart(left, topicsOf(left))
      }
    }
    const oldest = cluster.world.now() - FRESH_MS
    const stale = topicsOf(owners).filter((topic) => (cluster.known(topic)?.fetchedAt ?? oldest) <= oldest)
    await Promise.race([this.tryToStart(owners, stale), reading.until(() => !owners.some(isStarting))])
    void resume()
  }

  async stop(partitions: readonly TopicPartition[]): Promise<void> {
    const owners = this.ownersOf(partitions)
    const limit = new CloseLimit(this.parts.cluster.world, () => this.halt(owners))
    limit.add(Math.min(DRAIN_MS, this.rules.rebalanceTimeoutMs / 2))
    await this.handOver(owners)
    limit.end()
    for (const owner of owners) this.remove(owner, 'released')
  }

  drop(partitions: readonly TopicPartition[]): void {
    for (const owner of this.ownersOf(partitions)) this.remove(owner, 'lost')
  }

  /** Stops dispatching records of these partitions, even those that later ones have overtaken. */
  halt(owners: readonly Ownership[]): void {
    for (const owner of owners) if (owner.isHeld) owner.state = 'stopped'
    this.parts.reading.changed()
  }

  /** Resolves when the in-progress records are handled and committed, and the application's revoke callback has completed. */
  async handOver(owners: readonly Ownership[]): Promise<void> {
    const { reading, committer } = this.parts
    const isDrained = (owner: Ownership): boolean => reading.scheduler.isDrained(owner)
    const held = (): readonly Ownership[] => owners.filter(({ isHeld }) => isHeld)
    for (const owner of owners) if (owner.state === 'reading') owner.state = 'draining'
    reading.changed()
    // A handler that hangs does not keep the other partitions from being committed.
    for (let busy = owners; !reading.isClosed; await reading.until(() => busy.some(isDrained))) {
      this.halt(busy.filter(isDrained))
      busy = busy.filter((owner) => !isDrained(owner))
      // What was not committed is read again by the next owner.
      if (this.rules.commit === 'handled')
        await committer.commit(held()).catch((error: unknown) => {
          if (isAccessError(error)) this.parts.fail(error)
        })
      if (busy.length === 0) break
    }
    const open = held().filter((owner) => owner.lease.terms.search === null && !this.revoking.has(owner))
    const places = open.map(({ topic, partition }) => ({ topic, partition }))
    // Only after they are recorded: the application may throw or close the consumer, which revokes again.
    const asked = open.length === 0 ? null : Promise.resolve(places).then(this.parts.revoking)
    for (const owner of open) this.revoking.set(owner, asked as Promise<unknown>)
    await Promise.all(held().map(async (owner) => this.revoking.get(owner)))
    // A commit that is retried after the partition was assigned to another member would overwrite that member's commits.
    await committer.ended
  }

  /** Commits the group's start offsets in new partitions, until the consumer closes. Otherwise a restart would begin at a later end offset. */
  async commitStarts(): Promise<void> {
    const { cluster, reading, committer, signal } = this.parts
    const open = (): readonly Ownership[] =>
      reading.all.filter(({ mustCommitStart, lease }) => mustCommitStart && lease.terms.search === null)
    for (;;) {
      await reading.until(() => signal.aborted || open().length > 0)
      if (signal.aborted) return
      const owners = open()
      await committer.commitStarts(owners).catch((error: unknown) => this.failUnlessPassing(error))
      reading.changed()
      if (owners.some(({ mustCommitStart }) => mustCommitStart)) await sleep(cluster.world, RETRY_MS, signal)
      // Another commit may have succeeded meanwhile.
      reading.changed()
    }
  }

  private ownersOf(partitions: readonly TopicPartition[]): readonly Ownership[] {
    return partitions.flatMap((place) => this.parts.reading.find(place) ?? [])
  }

  private remove(owner: Ownership, state: 'released' | 'lost'): void {
    if (owner.isHeld && owner.unsettled !== null) this.hasLostProgress = true
    if (owner.isHeld) this.earlier.set(nameOf(owner), Math.max(owner.lostAt, state === 'lost' ? owner.reached : 0))
    this.parts.reading.remove(owner, state)
  }

  /**
   * Starts the partitions whose committed offset is known. For the others, a broker does not know the topic yet, or a transactional offset commit is pending.
   * Never rejects.
   */
  private async tryToStart(owners: readonly Ownership[], refreshed: readonly string[]): Promise<void> {
    const { cluster, offsets, beginning, reading } = this.parts
    try {
      if (refreshed.length > 0) await cluster.refresh(refreshed)
      // An offset belongs to a topic, not to a name, so the topic's id has to be known first.
      const known = owners.filter(isStarting).flatMap((owner) => {
        const { topic, partition } = owner
        const topicId = cluster.known(topic)?.topicId
        return topicId === undefined ? [] : [{ topic, partition, topicId, owner }]
      })
      if (known.length === 0) return
      const responses = await offsets.fetch(known)
      if ([...responses.values()].some((found) => 'offset' in found && found.offset < 0)) await beginning.ask()
      for (const { owner, topicId } of known.filter((one) => isStarting(one.owner))) {
        const found = responses.get(nameOf(owner)) as CommittedOffset | KafkaError
        if (found instanceof KafkaError) this.failUnlessPassing(found)
        else this.begin(owner, topicId, found)
      }
      reading.responded()
    } catch (error) {
      this.failUnlessPassing(error)
    }
  }

  private begin(owner: Ownership, topicId: string, found: CommittedOffset): void {
    const { cluster, beginning } = this.parts
    const { topic, partition, offset, leaderEpoch } = found
    beginning.learn({ topic, partition, topicId }, found)
    owner.committed = offset
    owner.mustCommitStart = offset < 0 && this.rules.from === 'latest'
    if (offset < 0) return owner.renew({ topicId, search: beginning.startIn({ topic, partition, topicId }) })
    // An epoch that the partition has not reached comes from another cluster, from which the offset was copied.
    const isOwn = leaderEpoch <= (cluster.known(topic)?.partitions[partition]?.leaderEpoch ?? -1)
    owner.renew({ topicId, search: null, start: { offset, epoch: isOwn ? Math.max(-1, leaderEpoch) : -1 } })
  }

  /** The partitions of a deleted topic are revoked soon, unless it reappears. */
  private failUnlessPassing(error: unknown): void {
    const isUnknown = error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (!isUnknown && !mayContinue(error) && !this.parts.signal.aborted) this.parts.fail(needing('read', error))
  }
}

/** Whether the partition waits for its committed offset. */
export function isStarting({ state, lease }: Ownership): boolean {
  return state === 'reading' && lease.terms.search === 'committed'
}

function topicsOf(partitions: readonly TopicPartition[]): readonly string[] {
  return [...new Set(partitions.map(({ topic }) => topic))]
}
