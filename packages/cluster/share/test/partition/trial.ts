import assert from 'node:assert/strict'
import { SeededRandom } from '../../../runtime/src/random.ts'
import {
  type AcquireLimits,
  deliveryCounters,
  DeliveryMachine,
  type DeliveryOptions,
  type LogBatch,
} from '../../src/index.ts'
import type { DeliverySnapshot } from '../../src/partition/snapshot.ts'
import type { Acknowledgement } from '../../src/types.ts'
import { ACCEPT, GAP, Model, type ModelRecord, offsetsOf, REJECT, RELEASE, RENEW } from './model.ts'

const MEMBERS = ['a', 'b', 'c']
const STORED_STATES = ['available', 'invalid', 'finished', 'archiving', 'finished']

/** Gives the same random inputs to a `DeliveryMachine` and to the reference model. */
export class Trial {
  readonly model: Model
  machine: DeliveryMachine
  private readonly random: SeededRandom
  private readonly counters = deliveryCounters()
  private readonly log: LogBatch[] = []
  /**
   * The snapshot that a broker would have persisted. As in a broker, it is updated only when the machine's revision
   * changes.
   */
  private stored: DeliverySnapshot = { startOffset: 0, deliveryCompleteCount: 0, batches: [] }
  private storedRevision = 0
  private nowMs = 0

  constructor(seed: number) {
    this.random = new SeededRandom(`deliveries ${seed}`)
    this.model = new Model(this.someOptions())
    this.machine = new DeliveryMachine(this.stored, this.model.options, this.counters)
  }

  step(): void {
    const member = this.pick(MEMBERS)
    const common = [() => this.produce(), () => this.fetch(member), () => this.acknowledge(member)]
    const rare = [
      () => this.pass(this.pick([1, 400, 1000])),
      () => this.writeDeadLetters(),
      () => this.giveBack(member),
      () => this.leave(member),
      () => this.configure(),
      () => this.deleteRecords(),
      () => this.changeLeader(),
    ]
    this.pick([...common, ...common.slice(1), ...common.slice(1), this.pick(rare), this.pick(rare)])()
    this.check()
  }

  /** Drains the partition with one member that accepts every record. Each round must finish at least one record. */
  drain(): void {
    this.pass(10_000)
    this.check()
    for (let round = this.model.records.length; round >= 0 && this.startOffset < this.model.records.length; round--) {
      this.writeDeadLetters()
      this.fetch('a')
      for (const { offset } of this.model.heldBy('a'))
        this.send('a', [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [ACCEPT] }])
    }
    this.check()
  }

  get startOffset(): number {
    return this.machine.snapshot.startOffset
  }

  private produce(): void {
    const { model, random } = this
    // Sometimes leave a gap before the batch, as compaction would.
    if (random.below(8) === 0) model.append(1 + random.below(3), false)
    const [firstOffset, count, isDeliverable] = [model.records.length, 1 + random.below(8), random.below(6) > 0]
    this.log.push({ firstOffset, lastOffset: firstOffset + count - 1, bytes: 10 * count, isDeliverable })
    model.append(count, isDeliverable)
  }

  private fetch(member: string): void {
    const { machine, model, random, nowMs } = this
    const { nextOffset: from, endOffset } = machine
    const batches = this.log.filter(({ lastOffset }) => lastOffset >= from).slice(0, 1 + random.below(5))
    const lastOffset = batches.at(-1)?.lastOffset
    if (lastOffset === undefined) return
    const limits = { maxRecords: 1 + random.below(12), maxBytes: this.pick([1, 90, 1000]), isRecordLimit: this.flip() }
    const rangeRecords = this.pick([1, 5, Infinity])
    const result = machine.acquire({ member, limits: { ...limits, rangeRecords }, batches, from }, nowMs)
    for (const surplus of result.ranges.map((range) => offsetsOf(range).slice(rangeRecords)))
      assert.ok(!batches.some(({ firstOffset }) => surplus.includes(firstOffset)), 'a full range takes another batch')
    const got = result.ranges.flatMap((range) => offsetsOf(range).map((offset) => [offset, range.deliveryCount]))
    const taken = model.acquire(member, { firstOffset: from, lastOffset, count: got.length }, nowMs)
    assert.deepEqual(
      got,
      taken.map(({ offset, deliveries }) => [offset, deliveries]),
    )
    const isUsed = (batch: LogBatch): boolean => taken.some(({ offset }) => offsetsOf(batch).includes(offset))
    assert.deepEqual(result.batches, batches.filter(isUsed))
    this.checkLimits(limits, taken, result.batches)
    if (limits.isRecordLimit && taken.some(({ offset }) => offset >= endOffset))
      assert.ok(machine.counts.acquired + machine.counts.archiving <= model.options.maxRecordLocks)
  }

  private checkLimits(limits: AcquireLimits, taken: readonly ModelRecord[], batches: readonly LogBatch[]): void {
    const { deliveryCountLimit } = this.model.options
    const bytes = batches.reduce((sum, batch) => sum + batch.bytes, 0)
    // Unless `isRecordLimit` is set, a fetch may exceed `maxRecords` to complete its last batch. Only the first offset
    // of that batch then counts toward the limit.
    const limited = taken.filter(({ offset }) => limits.isRecordLimit || offset <= (batches.at(-1)?.firstOffset ?? 0))
    const isLastAttempt = taken.some(({ deliveries }) => deliveries > 2 && deliveries === deliveryCountLimit)
    assert.ok(limited.length <= limits.maxRecords)
    assert.ok(!isLastAttempt || taken.length === 1)
    assert.ok(batches.length <= 1 || bytes <= limits.maxBytes)
  }

  /**
   * Sends a random acknowledgement. Most cover records that the member holds, but some exceed that range or come from
   * the wrong member.
   */
  private acknowledge(member: string): void {
    const held = this.model.heldBy(this.random.below(10) === 0 ? this.pick(MEMBERS) : member)
    const type = (): number => this.pick([ACCEPT, ACCEPT, RELEASE, RELEASE, RELEASE, RELEASE, REJECT, RENEW, GAP])
    const list: Acknowledgement[] = []
    for (const { offset } of held) {
      if (offset <= (list.at(-1)?.lastOffset ?? -1) || this.random.below(4) === 0) continue
      const range = { firstOffset: offset, lastOffset: offset }
      while (held.some((next) => next.offset === range.lastOffset + 1) && this.random.below(5) > 0) range.lastOffset++
      if (this.random.below(20) === 0) range.lastOffset++
      const isUncounted = this.random.below(4) === 0
      list.push({ ...range, isUncounted, acknowledgeTypes: this.flip() ? [type()] : offsetsOf(range).map(type) })
    }
    this.send(member, list)
  }

  private send(member: string, list: readonly Acknowledgement[]): void {
    assert.deepEqual(
      this.machine.acknowledge(member, list, this.nowMs),
      this.model.acknowledge(member, list, this.nowMs),
    )
  }

  /** Like the broker's timer, this calls `expire` only when the machine says that a lock is due. */
  private pass(ms: number): void {
    this.nowMs += ms
    if (this.machine.dueMs <= this.nowMs) this.machine.expire(this.nowMs)
    this.model.expire(this.nowMs)
  }

  private writeDeadLetters(): void {
    const runs = this.machine.undeliverable(1 + this.random.below(4))
    const got = runs.flatMap((run) => offsetsOf(run).map((offset) => [offset, run.deliveryCount]))
    const waiting = this.model.inState('archiving').slice(0, Math.max(1, got.length))
    assert.deepEqual(
      got,
      waiting.map(({ offset, deliveries }) => [offset, deliveries]),
    )
    for (const run of runs) this.machine.archived(run)
    for (const record of waiting) record.state = 'finished'
  }

  private giveBack(member: string): void {
    const firstOffset = this.startOffset + this.random.below(10)
    const lastOffset = Math.min(firstOffset + 10, this.machine.endOffset - 1)
    this.machine.giveBack(member, [{ firstOffset, lastOffset }])
    this.model.revert(this.model.heldBy(member).filter(({ offset }) => offset >= firstOffset && offset <= lastOffset))
  }

  private leave(member: string): void {
    this.machine.releaseAll(member)
    this.model.releaseAll(member)
  }

  private configure(): void {
    this.model.options = this.someOptions()
    this.machine.configure(this.model.options)
  }

  private deleteRecords(): void {
    const { model } = this
    model.logStart = Math.min(model.records.length, Math.max(model.logStart, this.startOffset + this.random.below(6)))
    const lost = model.inState('available').filter(({ offset }) => offset < model.logStart)
    this.machine.deleted = null
    this.machine.advanceLogStart(model.logStart)
    const expected = lost.length === 0 ? null : { firstOffset: lost[0]?.offset, lastOffset: lost.at(-1)?.offset }
    assert.deepEqual(this.machine.deleted, expected)
  }

  private changeLeader(): void {
    this.machine = new DeliveryMachine(this.stored, this.model.options, this.counters)
    this.storedRevision = 0
    this.machine.advanceLogStart(this.model.logStart)
    this.model.revert(this.model.inState('acquired'))
  }

  private check(): void {
    const { machine, model } = this
    machine.checkInvariants()
    model.settle()
    if (machine.revision !== this.storedRevision) this.stored = machine.snapshot
    this.storedRevision = machine.revision
    const [acquired, archiving] = [model.inState('acquired').length, model.inState('archiving').length]
    const startOffset = model.records.find(({ state }) => state !== 'finished')?.offset ?? model.records.length
    const available = model.inState('available')[0]?.offset ?? model.records.length
    const isFull = available >= machine.endOffset && acquired + archiving >= model.options.maxRecordLocks
    assert.deepEqual(
      {
        ...this.stored,
        batches: storedRecords(this.stored, model.records.length),
        nextOffset: machine.nextOffset,
        counts: [machine.counts.acquired, machine.counts.archiving],
        counters: this.counters,
      },
      {
        startOffset,
        deliveryCompleteCount: model.inState('finished').length - startOffset,
        batches: model.records.slice(startOffset).map(asStored).join(),
        nextOffset: isFull ? Infinity : available,
        counts: [acquired, archiving],
        counters: model.counters,
      },
    )
  }

  private someOptions(): DeliveryOptions {
    return {
      deliveryCountLimit: this.pick([2, 3, 5]),
      maxRecordLocks: this.pick([4, 15, 100]),
      lockDurationMs: this.pick([400, 1000]),
      mayRenew: this.random.below(4) > 0,
      hasDeadLetters: this.flip(),
    }
  }

  private pick<T>(all: readonly T[]): T {
    return all[this.random.below(all.length)] as T
  }

  private flip(): boolean {
    return this.random.below(2) === 0
  }
}

/** Describes a record as it would be stored: without its lock, and without a delivery count if it is finished. */
function asStored({ state, deliveries }: Pick<ModelRecord, 'state' | 'deliveries'>): string {
  if (state === 'finished') return state
  return state === 'acquired' ? `available ${deliveries - 1}` : `${state} ${deliveries}`
}

function storedRecords({ startOffset, batches }: DeliverySnapshot, endOffset: number): string {
  const records = Array.from({ length: endOffset - startOffset }, () => 'available 0')
  for (const { deliveryState, deliveryCount: deliveries, firstOffset, lastOffset } of batches) {
    const state = STORED_STATES[deliveryState] as ModelRecord['state']
    records.fill(asStored({ state, deliveries }), firstOffset - startOffset, lastOffset - startOffset + 1)
  }
  return records.join()
}
