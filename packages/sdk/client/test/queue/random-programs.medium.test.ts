import { ErrorCode } from '@millrace/base'
import type { ProduceRequest } from '@millrace/protocol'
import { expect, inject, test } from 'vitest'
import { type Acknowledgement, type Client, NonRetriableError, text } from '../../src/index.ts'
import { parseDeadLetter } from '../../src/dead-letters/headers.ts'
import { BatchReader } from '../../src/records/batch-reader.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import type { Slot } from './share-log.ts'
import { ShareModel } from './share-model.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 8 * inject('depth') }, (_, at) => FIRST + at)
const BROKERS = 3
const STEPS = 60
const DISK_ERRORS = new Set<unknown>([ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.REQUEST_TIMED_OUT])

/** Runs workers whose handlers randomly succeed, fail or stall, and records their acknowledgement results. */
class Program {
  readonly model: ShareModel
  readonly clients: Client[] = []
  readonly runs: Promise<void>[] = []
  readonly handled = new Set<Slot>()
  /** The records for which the broker has confirmed an `accept` or `reject` acknowledgement. */
  readonly confirmed = new Map<Slot, Acknowledgement['type']>()
  readonly problems: string[] = []
  /**
   * After a leader change, a worker believes that it still holds its locks until its next request. This maps each
   * affected record to the time by which the worker must have noticed.
   */
  private readonly staleUntil = new Map<Slot, number>()

  constructor(seed: number) {
    this.model = new ShareModel({ seed, brokers: BROKERS, lockMs: 1_500, deliveryLimit: 2 + (seed % 5) })
  }

  step(): void {
    const { model, clients } = this
    const { time } = model
    const choice = time.random()
    const values = Array.from({ length: time.pick([1, 5, 20]) }, () => (time.random() < 0.1 ? null : 'job'))
    if (choice < 0.4) model.append(values, time.pick([0, 1, 2]))
    else if (choice < 0.55 && clients.length < 4) this.startWorker()
    else if (choice < 0.62) void clients.shift()?.close({ timeoutMs: time.pick([0, 300, 30_000]) })
    else if (choice < 0.68) model.restart(time.pick([2, 3]), time.pick([0, 1, 2, 2]))
    else if (choice < 0.8 && model.links.size > 0) model.disconnect(time.pick([...model.links]))
    else if (choice < 0.88) this.elect(time.pick([0, 1, 2]))
    else if (choice < 0.92) model.assigned = [0, 1, 2].filter(() => time.random() < 0.7)
    else if (choice < 0.95) model.errors.set('ShareFetch', ErrorCode.SHARE_SESSION_NOT_FOUND)
    else model.errors.clear()
    model.diskErrors.read = time.random() < 0.1 ? ErrorCode.KAFKA_STORAGE_ERROR : 0
    model.diskErrors.write = time.random() < 0.1 ? ErrorCode.REQUEST_TIMED_OUT : 0
  }

  startWorker(): void {
    const { model, problems } = this
    const { time } = model
    const client = model.client()
    const concurrency = time.pick([1, 3, 10])
    const onAcknowledged = (ack: Acknowledgement): void => this.acknowledged(ack)
    const queue = client.queue({ group: 'workers', topics: [TOPIC], value: text, onAcknowledged })
    const retry = { attempts: time.pick([1, 3, 8]), delayMs: time.pick([0, 100]), maxDelayMs: 2_000 }
    let running = 0
    const run = queue.run(
      { concurrency, retry, ...time.pick([{}, { deadLetter: false as const }]) },
      async (record, { signal }) => {
        const slot = this.slotOf(record)
        signal.addEventListener('abort', () => {
          if (DISK_ERRORS.has(signal.reason.code)) problems.push('a valid lock was given up')
        })
        if (++running > concurrency) problems.push('more handlers than slots')
        if (this.confirmed.has(slot) && time.nowMs > (this.staleUntil.get(slot) ?? 0))
          problems.push(`${record.partition}:${record.offset} came back`)
        if (time.random() < 0.3) await model.sleep(time.pick([1, 20, 20, 200, 2_000]))
        running--
        if (time.random() < 0.2) throw time.random() < 0.1 ? new NonRetriableError('never') : new Error('not now')
        this.handled.add(slot)
      },
    )
    this.clients.push(client)
    this.runs.push(run)
  }

  private elect(partition: number): void {
    const { logs, time } = this.model
    for (const slot of logs[partition]?.slots ?? [])
      if (slot.state === 'acquired') this.staleUntil.set(slot, slot.untilMs)
    logs[partition]?.elect(time.pick(time.view.brokers))
  }

  private acknowledged(ack: Acknowledgement): void {
    const slot = this.slotOf(ack)
    if (ack.error !== null || ack.type === 'release') return
    if (this.confirmed.has(slot) || slot.state !== `${ack.type}ed`) this.problems.push(`a false ${ack.type}`)
    this.confirmed.set(slot, ack.type)
  }

  private slotOf({ partition, offset }: { readonly partition: number; readonly offset: number }): Slot {
    return this.model.logs[partition]?.slots[offset] as Slot
  }
}

/** The positions of the jobs for which a worker has sent a dead letter. */
function deadLetterOrigins({ requests }: ShareModel): ReadonlySet<string> {
  const range = { topic: '', partition: 0, from: 0, below: Infinity, aborted: [] }
  const letters = requests
    .flatMap(({ api, request }) => (api === 'Produce' ? (request as ProduceRequest).topicData : []))
    .flatMap(({ partitionData }) => partitionData)
    .flatMap(({ records }) => new BatchReader(records as Uint8Array, range).read())
  return new Set(letters.map(parseDeadLetter).map((letter) => `${letter.originPartition}:${letter.originOffset}`))
}

test.each(SEEDS)('every job is done or reported, and none returns after its confirmation (seed %i)', async (seed) => {
  const program = new Program(seed)
  const { model, clients, runs, handled } = program
  program.startWorker()
  for (let step = 0; step < STEPS; step++) {
    program.step()
    await model.pass(model.time.pick([1, 3, 50, 500]))
  }
  model.errors.clear()
  Object.assign(model.diskErrors, { read: 0, write: 0 })
  model.assigned = [0, 1, 2]
  for (const broker of [2, 3]) model.restart(broker)
  program.startWorker()
  await model.until(() => model.slots.every(({ state }) => state !== 'available' && state !== 'acquired'))
  await model.time.within(30_000, Promise.all([...clients.map((client) => client.close()), ...runs]))
  await model.until(() => model.links.size === 0, 1_000)

  expect(program.problems).toEqual([])
  const deadLetters = deadLetterOrigins(model)
  for (const [partition, { slots }] of model.logs.entries())
    for (const [offset, slot] of slots.entries()) {
      const isReported = model.warnings.some(({ message }) => message.includes(`${partition} offset ${offset} `))
      // A worker must report every record that is dropped. The exception is a record whose last allowed delivery was in
      // a lost fetch response.
      const isExplained =
        slot.state === 'accepted'
          ? handled.has(slot) || deadLetters.has(`${partition}:${offset}`)
          : slot.value === null || isReported || model.wasCutOff(slot)
      expect(isExplained, `${partition}:${offset} is ${slot.state}`).toBe(true)
    }
})
