import assert from 'node:assert/strict'
import { runSteps, type Steps } from '@millrace/base'
import { continueCrc32c, crc32c } from '@millrace/records'
import * as fc from 'fast-check'
import { ProducerStates } from '../src/index.ts'
import type { AppendedBatch, BatchOrigin, ProducerBatch, SnapshotSource } from '../src/index.ts'
import { batch } from './batches.ts'
import { History, judged } from './history.ts'

const EXPIRATION_MS = 1000

/** One event of the random test. */
export type Step =
  | {
      readonly kind: 'check'
      readonly producerId: number
      readonly choice: number
      readonly size: number
      readonly epoch: number
    }
  | { readonly kind: 'append' | 'abandon' | 'expire' }
  | { readonly kind: 'truncate' | 'settle' | 'restart'; readonly at: number }

export const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      kind: fc.constant('check' as const),
      producerId: fc.constantFrom(-1, 1, 2, 3),
      choice: fc.nat(19),
      size: fc.constantFrom(1, 1, 2, 3),
      epoch: fc.constantFrom(0, 0, 0, 0, 0, 1, -1),
    }),
  },
  { weight: 5, arbitrary: fc.constant({ kind: 'append' as const }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'abandon' as const }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('truncate' as const), at: fc.nat(6) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('settle' as const), at: fc.nat(6) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('restart' as const), at: fc.nat(20) }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'expire' as const }) },
)

/** A snapshot that is being encoded, and the state that it must contain. */
interface Encoding {
  readonly steps: Steps<Uint8Array[]>
  readonly endOffset: number
  readonly isIncrement: boolean
  readonly expected: ReturnType<typeof contentOf>
}

/** A leader and a follower of one partition, and the model to compare them with. */
export class TwoReplicas {
  readonly model = new History()
  leader = new ProducerStates()
  follower = new ProducerStates()
  readonly seen = { accepted: 0, duplicate: 0, staged: 0, refused: 0, undone: 0, rebuilt: 0, increments: 0 }
  private readonly forgets: boolean
  /** Producer, first offset and marker of each aborted transaction. */
  private aborted: [producerId: number, firstOffset: number, lastOffset: number][] = []
  private nowMs = 10_000
  private settledTo = 0
  private expired = false
  /** The snapshot files on disk, by end offset. */
  private readonly files = new Map<number, Uint8Array>()
  /** The leader's last whole snapshot that was encoded in steps, and its increments. */
  private chain: SnapshotSource[] = []
  private encoding: Encoding | null = null

  constructor(forgets: boolean) {
    this.forgets = forgets
  }

  get end(): number {
    const last = this.model.log.at(-1)
    return last === undefined ? 0 : last.baseOffset + last.lastOffsetDelta + 1
  }

  do(event: Step): void {
    this.nowMs++
    if (event.kind === 'check') this.check(...this.pick(event))
    else if (event.kind === 'append') this.append()
    else if (event.kind === 'truncate') this.truncate(event.at)
    else if (event.kind === 'settle') this.settle(event.at)
    else if (event.kind === 'restart') this.restart(event.at)
    else if (event.kind === 'expire') this.expire()
    else {
      this.model.staged = []
      this.leader.dropStaged()
    }
    this.encode()
  }

  compare(): void {
    const model = this.model.views()
    assert.deepEqual(views(this.leader), model)
    assert.deepEqual(views(this.follower), model)
    assert.equal(this.leader.size, model.length)
    const open = model.map(({ txnStartOffset }) => txnStartOffset).filter((offset) => offset >= 0)
    for (const states of [this.leader, this.follower]) {
      assert.equal(states.firstOpenOffset, Math.min(Infinity, ...open))
      for (const [from, below] of [
        [0, Infinity],
        [this.end >> 1, this.end],
        [0, this.end >> 1],
      ] as const)
        assert.deepEqual(
          states.abortedWithin(from, below).map((txn) => [txn.producerId, txn.firstOffset, txn.lastOffset]),
          this.aborted.filter(([, firstOffset, lastOffset]) => lastOffset >= from && firstOffset < below),
        )
    }
  }

  private check(asked: ProducerBatch, origin: BatchOrigin): void {
    const verdict = this.leader.check(asked, origin)
    assert.deepEqual(judged(verdict), this.model.check(asked, origin))
    this.seen[verdict.outcome]++
  }

  /** Chooses mostly expected or duplicate batches, so that many are accepted. */
  private pick(event: Extract<Step, { kind: 'check' }>): [ProducerBatch, BatchOrigin] {
    const { producerId, choice, size } = event
    const before = [...this.model.log, ...this.model.staged].filter((other) => other.producerId === producerId)
    const last = before.at(-1)
    const producerEpoch = Math.max(0, (last?.producerEpoch ?? 0) + event.epoch)
    const fields = { producerId, producerEpoch, lastOffsetDelta: size - 1 }
    if (producerId === -1) return [batch({ ...fields, baseSequence: -1, producerEpoch: -1 }), 'client']
    if (choice === 0)
      return [
        batch({ ...fields, lastOffsetDelta: 0, control: true, transactional: true, baseSequence: -1 }),
        'coordinator',
      ]
    if (choice === 1) return [batch({ ...fields, baseSequence: -1, transactional: true }), 'coordinator']
    const transactional = choice === 2
    if (choice < 6 && last !== undefined) {
      const again = before.at(-(choice * size) % 8) ?? last
      return [again, again.baseSequence === -1 ? 'coordinator' : 'client']
    }
    if (last === undefined) return [batch({ ...fields, baseSequence: 2 ** 31 - choice }), 'client']
    const data = before.findLast(({ control }) => !control) ?? last
    const next = event.epoch === 0 ? (data.baseSequence + data.lastOffsetDelta + 1) % 2 ** 31 : 0
    return [batch({ ...fields, transactional, baseSequence: choice === 7 ? 5 : next }), 'client']
  }

  private append(): void {
    for (const staged of this.model.staged) {
      const appended: AppendedBatch = {
        ...staged,
        baseOffset: this.end,
        maxTimestamp: 5000 + (this.nowMs % 7),
        coordinatorEpoch: staged.control ? this.nowMs % 5 : -1,
        aborts: staged.control && this.nowMs % 2 === 0,
      }
      const firstOffset = this.model.view(staged.producerId)?.txnStartOffset ?? -1
      this.model.log.push(appended)
      if (appended.aborts && firstOffset >= 0) this.aborted.push([staged.producerId, firstOffset, appended.baseOffset])
      this.leader.appended(appended, this.nowMs)
      this.follower.appended(appended, this.nowMs)
      if (this.end % 3 === 0) this.files.set(this.end, this.leader.snapshot(crc32c))
    }
    this.model.staged = []
  }

  /**
   * Runs one step of snapshot encoding. When the snapshot is finished, checks that it holds the state from when
   * encoding began, regardless of later changes.
   */
  private encode(): void {
    const { leader } = this
    if (this.encoding === null) {
      const since = this.chain.at(-1)?.endOffset ?? null
      const isIncrement = since !== null && leader.knowsChangesSince(since)
      const steps = leader.snapshotInSteps(isIncrement ? since : null, continueCrc32c)
      this.encoding = { steps, endOffset: this.end, isIncrement, expected: contentOf(leader) }
    }
    const { steps, endOffset, isIncrement, expected } = this.encoding
    const next = steps.next()
    if (next.done !== true) return
    this.encoding = null
    this.chain = [...(isIncrement ? this.chain : []), { bytes: Buffer.concat(next.value), endOffset, isIncrement }]
    const loaded = new ProducerStates()
    for (const source of this.chain) runSteps(loaded.loadInSteps(source, continueCrc32c))
    const content = contentOf(loaded)
    // Incremental snapshots do not record expirations, so compare only the transactions if any producer has expired.
    if (this.expired && isIncrement) assert.deepEqual(content.transactions, expected.transactions)
    else assert.deepEqual(content, expected)
    if (isIncrement) this.seen.increments++
  }

  private giveUpEncoding(): void {
    this.encoding?.steps.return([])
    this.encoding = null
  }

  private truncate(batches: number): void {
    const cut = this.model.log.at(-batches)
    const endOffset = batches === 0 || cut === undefined ? this.end : cut.baseOffset
    if (this.expired) return
    this.giveUpEncoding()
    this.chain = this.chain.filter((source) => source.endOffset <= endOffset)
    this.model.truncate(endOffset)
    this.aborted = this.aborted.filter(([, , lastOffset]) => lastOffset < endOffset)
    for (const end of this.files.keys()) if (end > endOffset) this.files.delete(end)
    this.leader = this.truncated(this.leader, endOffset)
    this.follower = this.truncated(this.follower, endOffset)
  }

  private truncated(states: ProducerStates, endOffset: number): ProducerStates {
    const undone = states.truncate(endOffset)
    this.seen[undone ? 'undone' : 'rebuilt']++
    if (!undone) assert.equal(states.size, 0)
    return undone ? states : this.rebuilt()
  }

  /** Raises the high watermark, leaving the last few batches above it. */
  private settle(above: number): void {
    const offset = this.model.log.at(-above - 1)?.baseOffset ?? 0
    this.settledTo = Math.max(this.settledTo, offset)
    this.leader.committedUpTo(this.settledTo)
  }

  private restart(choice: number): void {
    // Skip the restart if a producer has expired. The log does not record expirations, so that producer would come
    // back, which the model does not support.
    if (this.expired) return
    this.model.staged = []
    this.giveUpEncoding()
    const again = this.rebuilt(choice)
    if (choice % 2 === 0) this.leader = again
    else this.follower = again
    this.leader.dropStaged()
  }

  /** Rebuilds the state from a chosen snapshot and the log, or from the log alone. */
  private rebuilt(choice = 0): ProducerStates {
    const ends = [...this.files.keys()].filter((end) => end <= this.end)
    const end = ends[choice % (ends.length + 1)]
    const file = end === undefined ? undefined : this.files.get(end)
    const states =
      file === undefined || end === undefined ? new ProducerStates() : ProducerStates.load(file, end, crc32c)
    for (const entry of this.model.log) if (entry.baseOffset >= (end ?? 0)) states.replay(entry)
    assert.deepEqual(views(states), this.model.views())
    return states
  }

  /** Lets the expiration time pass without writes. Producers with an open transaction must not expire. */
  private expire(): void {
    if (!this.forgets || this.model.staged.length > 0) return
    for (const states of [this.leader, this.follower]) assert.equal(states.expire(this.nowMs, EXPIRATION_MS), 0)
    this.nowMs += EXPIRATION_MS
    const gone = this.model.views().filter(({ txnStartOffset }) => txnStartOffset < 0)
    if (gone.length > 0) this.expired = true
    assert.equal(this.leader.expire(this.nowMs, EXPIRATION_MS), gone.length)
    assert.equal(this.follower.expire(this.nowMs, EXPIRATION_MS), gone.length)
    for (const { producerId } of gone) this.model.forget(producerId)
  }
}

function contentOf(states: ProducerStates): { producers: unknown[]; transactions: unknown[] } {
  const open = [...states.producers()].filter(({ txnStartOffset }) => txnStartOffset >= 0)
  const starts = open.map(({ producerId, txnStartOffset }) => [producerId, txnStartOffset])
  return { producers: views(states), transactions: [starts, states.abortedWithin(0, Infinity)] }
}

function views(states: ProducerStates): unknown[] {
  return [...states.producers()].toSorted((a, b) => a.producerId - b.producerId)
}
