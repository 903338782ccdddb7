import { getOrInsert } from '@millrace/base'
import { FairQueue, Member } from './fair-queue.ts'

/**
 * If a topic has at least `minPartitions` partitions with records, and handler calls take less than `maxCallMs`, a
 * partition gets up to `calls` calls in a row. Switching partitions after every call would cost more in CPU cache
 * misses than the handler itself. All of the calls count toward the partition's share.
 */
const LONG_TURN = { minPartitions: 16, maxCallMs: 0.05, calls: 32 }

interface Source {
  readonly topic: string
  readonly queue: { readonly isEmpty: boolean }
  /**
   * The cursor's partition. Handler time is tracked per partition, so that it is not reset when a seek replaces the
   * cursor.
   */
  readonly owner?: object
}

/**
 * Tracks a cursor's use of the handlers at two levels: its topic among all topics, and its partition within that topic.
 */
export interface Account<Cursor> {
  readonly topic: Member<FairQueue<Cursor>>
  readonly partition: Member<Cursor>
}

/**
 * Decides which partition is dispatched next. Topics share the handlers equally, and so do the partitions of a topic. A
 * backlog with many partitions or slow records therefore cannot starve the rest.
 */
export class Turns<Cursor extends Source> {
  private readonly topics = new FairQueue<FairQueue<Cursor>>()
  private readonly byName = new Map<string, Member<FairQueue<Cursor>>>()
  private readonly accounts = new WeakMap<object, Account<Cursor>>()
  /** The partition whose turn continues with the next call. */
  private continuing: Member<Cursor> | null = null
  private callsInTurn = 0

  get cursors(): Cursor[] {
    return this.topics.members.flatMap((topic) => topic.value.members.map(({ value }) => value))
  }

  /** Whether several cursors have records. Only then must handler time be measured, in order to divide it fairly. */
  get isContended(): boolean {
    return this.topics.size > 1 || (this.topics.members[0]?.value.size ?? 0) > 1
  }

  /** Returns the fair share of `total` for a cursor that has records. */
  shareOf(cursor: Cursor, total: number): number {
    return total / this.topics.size / this.accountOf(cursor).topic.value.size
  }

  /** Whether the topic of a cursor uses less than an equal part of `total`. */
  isTopicWithinShare(cursor: Cursor, total: number, used: (cursor: Cursor) => number): boolean {
    let rest = total / this.topics.size
    return this.accountOf(cursor).topic.value.members.every(({ value }) => (rest -= used(value)) > 0)
  }

  add(cursor: Cursor): void {
    const { topic, partition } = this.accountOf(cursor)
    partition.value = cursor
    topic.value.add(partition)
    this.topics.add(topic)
  }

  /** Calls `begin` for each cursor in turn, and returns the first result that is not null. */
  next<T>(begin: (cursor: Cursor) => T | null): T | null {
    const continued = this.continuing?.isQueued === true ? begin(this.continuing.value) : null
    this.continuing = null
    if (continued !== null) return continued
    this.callsInTurn = 0
    const topics = this.topics.members
    for (let topicAt = 0; topicAt < topics.length;) {
      const topic = topics[topicAt] as Member<FairQueue<Cursor>>
      const { members } = topic.value
      for (let at = 0; at < members.length;) {
        const partition = members[at] as Member<Cursor>
        const result = begin(partition.value)
        if (result !== null) return result
        if (partition.value.queue.isEmpty) topic.value.remove(partition)
        else at++
      }
      if (members.length === 0) this.topics.remove(topic)
      else topicAt++
    }
    return null
  }

  /** Records the start of a handler call. Pass the returned account to `end` when the call finishes. */
  start(cursor: Cursor): Account<Cursor> {
    const account = this.accountOf(cursor)
    this.topics.start(account.topic)
    account.topic.value.start(account.partition)
    return account
  }

  /**
   * Records the end of a handler call. If the batch emptied its partition's buffer, the partition's turn ends too.
   * Otherwise a low-traffic partition would use its full share of handler time for many tiny batches, while a busy
   * partition fell behind.
   */
  end({ topic, partition }: Account<Cursor>, durationMs: number, isCompleteBatch = false): void {
    this.topics.end(topic, durationMs)
    topic.value.end(partition, durationMs)
    const isQuick = durationMs < LONG_TURN.maxCallMs && topic.value.size >= LONG_TURN.minPartitions
    this.continuing = isQuick && ++this.callsInTurn < LONG_TURN.calls ? partition : null
    if (!isCompleteBatch) return
    this.topics.countCompleteBatch(topic, topic.value.size)
    topic.value.countCompleteBatch(partition, 1)
  }

  private accountOf(cursor: Cursor): Account<Cursor> {
    const known = this.accounts.get(cursor.owner ?? cursor)
    if (known !== undefined) return known
    const topic = getOrInsert(this.byName, cursor.topic, () => new Member(new FairQueue<Cursor>()))
    const account = { topic, partition: new Member(cursor) }
    this.accounts.set(cursor.owner ?? cursor, account)
    return account
  }
}
