import assert from 'node:assert/strict'
import type { CoordinatorRecord, Decision } from '@millrace/base'
import { ErrorCode } from '@millrace/base'
import { encodeTransactionRecord } from '../src/coordinator/transaction-record.ts'
import {
  createTransactionShard,
  type TransactionMarkers,
  type TransactionRequest,
  type TransactionShard,
} from '../src/index.ts'
import { type Asked, Instance, type Network, TIMEOUT_MS } from './instance.ts'
import { Partition } from './partition.ts'

/** One event of the scenario. `fate` decides what happens to its request or response. */
export interface Step {
  readonly kind: 'act' | 'start' | 'mark' | 'late' | 'wait' | 'failOver' | 'ids'
  readonly at: number
  readonly fate: 'answered' | 'answer lost' | 'request lost' | 'repeated later'
}

const TRANSACTIONAL_ID = 'billing'
const CONFIG = { maxTimeoutMs: 900_000, timeoutCheckMs: 10_000, expirationMs: 6e8, expirationCheckMs: 3_600_000 }
/** Clocks of coordinators differ by up to an hour. */
const CLOCKS_MS = [0, 5_000, 60_000, -60_000, 3_600_000, -3_600_000]

interface Marking {
  readonly markers: TransactionMarkers
  readonly coordinatorEpoch: number
  readonly left: number[]
}

/**
 * Simulates one transactional ID with its coordinators, three partitions, and the application instances that use it in
 * turn. The network loses and duplicates requests and responses.
 */
export class TransactionScenario implements Network {
  readonly partitions = [0, 1, 2].map((index) => new Partition(index))
  readonly instances: Instance[] = []
  /** Duplicate requests that are delivered later, when nobody is waiting for the response. */
  private readonly late: (() => unknown)[] = []
  private readonly log = new Map<string, CoordinatorRecord>()
  private markings: Marking[] = []
  private readonly ofTick: Decision['responses'][number][] = []
  private machine: TransactionShard
  private coordinatorEpoch = 0
  private nowMs = 1_000_000_000
  /** The time that has really passed since the open transaction began. */
  private openMs = 0
  private nextProducerId = 4000
  private hasProducerIds = true
  private fault: Step['fate'] = 'answered'

  /** Starts with a producer ID that has only `epochsLeft` epochs remaining. */
  constructor(epochsLeft: number, raisesEpoch: boolean) {
    const producerEpoch = 32_766 - epochsLeft
    const state = { producerId: 3999, producerEpoch, timeoutMs: TIMEOUT_MS, status: 0, partitions: null }
    const times = { lastUpdateMs: this.nowMs, startMs: -1 }
    const others = { previousProducerId: -1, nextProducerId: -1, clientVersion: 0, nextProducerEpoch: -1 }
    this.store([
      encodeTransactionRecord({ transactionalId: TRANSACTIONAL_ID, state: { ...state, ...times, ...others } }),
    ])
    this.machine = this.load()
    this.raisesEpoch = raisesEpoch
    this.startInstance()
  }

  private readonly raisesEpoch: boolean

  do({ kind, at, fate }: Step): void {
    this.fault = fate
    if (kind === 'act') this.instances.at(-1 - (at % 8 === 7 ? 1 : 0))?.act(at)
    else if (kind === 'start') this.startInstance()
    else if (kind === 'mark') this.mark(at)
    else if (kind === 'late') this.late.splice(at % Math.max(this.late.length, 1), 1)[0]?.()
    else if (kind === 'wait') this.wait(1_000 * (at + 1))
    else if (kind === 'failOver') this.failOver(CLOCKS_MS[at % CLOCKS_MS.length] as number)
    else this.hasProducerIds = at % 4 !== 0
  }

  /** Stops all faults, and checks that the transaction ends and the last instance can continue. */
  end(): void {
    this.fault = 'answered'
    this.hasProducerIds = true
    for (let round = 0; round < 20; round++) {
      this.wait(10_000)
      while (this.markings.length > 0) this.mark(0)
    }
    for (const partition of this.partitions) assert.equal(partition.isOpen, false, 'a transaction stays open')
    const last = this.instances.at(-1) as Instance
    const { committed } = last
    for (let turn = 0; turn < 60 && last.committed === committed && !last.isFenced; turn++) {
      last.act(1)
      while (this.markings.length > 0) this.mark(0)
    }
    assert(last.isFenced || last.committed > committed, 'the producer cannot go on')
    for (const instance of this.instances) instance.checkOutcomes(this.partitions)
  }

  ask(asked: Asked, newInstance?: Instance): unknown {
    const { fault } = this
    if (fault === 'request lost') return null
    const handle = (sender?: Instance): unknown => {
      const others = newInstance === undefined ? [] : this.instances.filter((instance) => instance !== sender)
      // An InitProducerId request without a producer ID and epoch fences all other instances, even if the request is a
      // delayed duplicate.
      for (const instance of others) instance.mayBeFenced = true
      const answer = this.verify(asked)
      if ((answer as { readonly error: ErrorCode } | null)?.error !== ErrorCode.NONE) return answer
      for (const instance of others) instance.isReplaced = true
      // Reset the flag, which a delayed duplicate of the sender's own request may have set.
      if (sender !== undefined) sender.isReplaced = false
      return answer
    }
    const answer = handle(newInstance)
    // Do not duplicate EndTxn for pre-KIP-890 clients. They use the same epoch for all transactions, so as in Kafka, a
    // late duplicate could end their next transaction.
    if (fault === 'repeated later' && (this.raisesEpoch || asked.kind !== 'endTransaction'))
      this.late.push(() => handle())
    return fault === 'answer lost' ? null : answer
  }

  write(from: Instance, partition: number, send: () => ErrorCode): ErrorCode | null {
    const { fault } = this
    if (fault === 'request lost') return null
    const error = send()
    if (fault === 'repeated later')
      this.late.push(() => {
        const before = this.partitions[partition]?.length
        send()
        assert(!from.isReplaced || this.partitions[partition]?.length === before, 'a replaced producer has written')
      })
    return fault === 'answer lost' ? null : error
  }

  verify(asked: Asked): unknown {
    let answer: unknown = null
    const reply = (response: unknown): void => void (answer = response)
    const request = { ...asked, transactionalId: TRANSACTIONAL_ID, reply } as TransactionRequest
    if (!this.isOngoing) this.openMs = 0
    this.apply(this.machine.handle(request, this.nowMs))
    return answer
  }

  private get isOngoing(): boolean {
    return this.machine.transaction(TRANSACTIONAL_ID)?.state === 'Ongoing'
  }

  private startInstance(): void {
    this.instances.push(new Instance(this, { number: this.instances.length, raisesEpoch: this.raisesEpoch }))
  }

  private load(): TransactionShard {
    const coordinatorEpoch = ++this.coordinatorEpoch
    const machine = createTransactionShard(CONFIG, {
      takeProducerId: () => (this.hasProducerIds ? this.nextProducerId++ : null),
      writeMarkers: (markers) => this.wantMarkers(markers, coordinatorEpoch),
    })
    for (const { key, value } of this.log.values()) machine.replay(key, value)
    return machine
  }

  private wantMarkers(markers: TransactionMarkers, coordinatorEpoch: number): void {
    const isKnown = this.markings.some(
      (marking) =>
        marking.coordinatorEpoch === coordinatorEpoch &&
        marking.markers.producerId === markers.producerId &&
        marking.markers.producerEpoch === markers.producerEpoch,
    )
    const left = markers.partitions.flatMap(({ partitions }) => partitions)
    if (!isKnown) this.markings.push({ markers, coordinatorEpoch, left })
  }

  /** Delivers one pending transaction marker to its partition. The marker may come from a previous coordinator. */
  private mark(at: number): void {
    const marking = this.markings[at % Math.max(this.markings.length, 1)]
    if (marking === undefined) return
    const { markers, coordinatorEpoch, left } = marking
    const index = left.splice(at % Math.max(left.length, 1), 1)[0]
    const write = (): void => this.partitions[index ?? 0]?.end(markers, coordinatorEpoch)
    if (index !== undefined) write()
    if (index !== undefined && this.fault === 'repeated later' && markers.raisedEpoch) this.late.push(write)
    if (left.length > 0) return
    this.markings = this.markings.filter((other) => other !== marking)
    const { producerId, producerEpoch, transactionalId } = markers
    if (coordinatorEpoch === this.coordinatorEpoch)
      this.verify({ kind: 'markersWritten', transactionalId, producerId, producerEpoch })
  }

  private wait(ms: number): void {
    this.answerTick()
    this.nowMs += ms
    this.openMs += ms
    const wasOngoing = this.isOngoing
    const { records, responses } = this.machine.tick(this.nowMs)
    assert(
      !wasOngoing || this.isOngoing || this.openMs >= TIMEOUT_MS,
      `a transaction times out after ${this.openMs} ms`,
    )
    this.store(records)
    this.ofTick.push(...responses)
  }

  /**
   * Delivers the responses that earlier ticks produced. They are held back to imitate a coordinator that is waiting for
   * other records to commit. Responses stay in order, so this must run before any later response is sent.
   */
  private answerTick(): void {
    for (const { reply, response } of this.ofTick.splice(0)) (reply as (response: unknown) => void)(response)
  }

  private failOver(clockMs: number): void {
    this.nowMs += clockMs
    this.ofTick.length = 0
    this.machine = this.load()
    this.apply(this.machine.loaded(this.nowMs))
  }

  private apply({ records, responses }: Decision): void {
    this.machine.checkInvariants?.()
    this.store(records)
    this.answerTick()
    for (const { reply, response } of responses) (reply as (response: unknown) => void)(response)
  }

  private store(records: readonly CoordinatorRecord[]): void {
    for (const record of records) this.log.set(Buffer.from(record.key).toString('latin1'), record)
  }
}
