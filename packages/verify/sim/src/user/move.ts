import type { Draw } from '@millrace/base'
import { type Client, type NewTopic, type ProducerRecord, text } from '@millrace/client'
import { Violation } from '@millrace/history-checker'
import { movedTopics, promote, startMove } from '@millrace/migration'
import type { MovePlan } from '../run/move-plan.ts'
import type { SimulatedCluster, SimulatedProcess } from './user-workload.ts'

const PARTITIONS = 2
const KEYS = 3
const PAUSE_MS = 200
/** Long enough for the next poll of the groups. */
export const LOOKED_MS = 12_000

/** The steps of an application that migrates a topic. Each is retried until it succeeds. */
export class Move {
  readonly draw: Draw
  readonly mover: SimulatedProcess
  readonly client: Client
  readonly cluster: SimulatedCluster
  readonly source: string
  readonly copy: string
  readonly isCompacted: boolean
  /** It writes to both topics with the same producer id, like a producer that cuts over without a restart. */
  readonly producer
  private readonly transactional
  private readonly prefix: string
  /** The acknowledged records of the producer in the copy, by partition and offset. */
  private readonly acked = new Map<string, string>()
  /** The values of transactions that their program has aborted. */
  private readonly aborted = new Set<unknown>()
  private ends: readonly number[] = []
  private sent = 0

  constructor({ draw, mover, client, cluster }: Pick<Move, 'draw' | 'mover' | 'client' | 'cluster'>, plan: MovePlan) {
    this.source = plan.source
    this.copy = plan.copy
    this.prefix = plan.prefix
    this.isCompacted = plan.isCompacted
    this.draw = draw
    this.mover = mover
    this.client = client
    this.cluster = cluster
    this.producer = client.producer({ deliveryTimeoutMs: 120_000 })
    this.transactional = draw.chance(60) ? client.producer({ transactionalId: 'mover' }) : null
  }

  /** Another prefix makes a second copy of the same topic. */
  async begin(prefix = this.prefix): Promise<void> {
    const { client } = this
    await this.until('the copy exists', async () => {
      const { created, known } = await startMove(client, client, { topics: [this.source], prefix })
      return created.length + known.length > 0
    })
  }

  async write(topic: string, records: number, pauseMs?: number): Promise<void> {
    const { draw, mover } = this
    for (let left = records; left > 0;) {
      const count = Math.min(left, draw.pick(this.isCompacted ? [1, 8, 16] : [1, 1, 2, 8]))
      left -= count
      const batch = Array.from({ length: count }, () => this.record(topic))
      if (this.transactional !== null && draw.chance(30)) await this.inTransaction(batch)
      else await this.send(topic, batch)
      await mover.sleep(pauseMs ?? draw.pick([0, 10, 300]))
    }
  }

  /** Writes one record to each partition, outside of transactions. */
  async writeToEach(topic: string): Promise<void> {
    await this.send(
      topic,
      places(topic).map((place) => ({ ...this.record(topic, { isKept: true }), ...place })),
    )
  }

  private async send(topic: string, records: readonly ProducerRecord[]): Promise<void> {
    // A failed send may still be in the log.
    const results = await Promise.allSettled(records.map((record) => this.producer.send(record)))
    for (const [at, result] of results.entries())
      if (result.status === 'fulfilled' && topic === this.copy)
        this.acked.set(`${result.value.partition}/${result.value.offset}`, records[at]?.value as string)
  }

  private async inTransaction(batch: readonly ProducerRecord[]): Promise<void> {
    const isAborted = this.draw.chance(40)
    if (isAborted) for (const { value } of batch) this.aborted.add(value)
    await this.transactional
      ?.transaction(async (transaction) => {
        await transaction.sendAll(batch)
        if (isAborted) throw new Error('changed my mind')
      })
      .catch(() => undefined)
  }

  /** In a compacted source most records replace or delete others. */
  private record(topic: string, { isKept = false } = {}): ProducerRecord {
    const { draw } = this
    const record = { topic, partition: draw.between(0, PARTITIONS - 1), value: `value ${++this.sent}` }
    if (!this.isCompacted) return record
    if (isKept || topic !== this.source || draw.chance(25)) return { ...record, key: record.value }
    return { ...record, key: `key ${draw.between(1, KEYS)}`, ...(draw.chance(10) ? { value: null } : {}) }
  }

  async deleteSome(howMany: 'any' | 'all' = 'any'): Promise<void> {
    const { client, draw } = this
    await this.repeat('records are deleted', async () => {
      const { latest } = await client.admin.offsets(this.source, 0)
      await client.admin.deleteRecords(this.source, 0, howMany === 'all' ? latest : draw.between(0, latest))
    })
  }

  /** Retries the command until nothing is missing. `forgotten` is a program that still writes to the source at first, or with `isWritten` to the copy. */
  async promote(quietMs: number, forgotten: Promise<void> | null, { isWritten = false } = {}): Promise<void> {
    const { client, mover } = this
    await this.until('the copy is promoted', async () => {
      const topics = await movedTopics(client)
      if (topics.some(({ isPromoted }) => isPromoted)) return true
      await promote(client, client, { topics: [this.copy], quietMs, sleep: (ms) => mover.sleep(ms) })
      return false
    })
    // What is written to the source from now on would be lost.
    const ends = await this.endsOf(this.source)
    await forgotten
    const last = await this.endsOf(this.source)
    if (last.some((end, at) => end !== ends[at])) broken('the copy was promoted while a program wrote to the source')
    const own = await this.endsOf(this.copy)
    if (last.some((end, at) => end !== own[at] && !(isWritten && end < (own[at] ?? 0))))
      broken(`the copy was promoted at ${own.join()}, not at ${last.join()}`)
    this.ends = last
  }

  limitSpeed(bytesPerSecond: string | null): Promise<void> {
    const changes = { 'migration.max.bytes.per.second': bytesPerSecond }
    return this.repeat('the speed is set', () => this.client.admin.configs.alter([{ type: 'broker', changes }]))
  }

  async caughtUp(): Promise<void> {
    await this.until('the copy is complete', async () => {
      const [source, copy] = await Promise.all([this.endsOf(this.source), this.endsOf(this.copy)])
      return source.every((end, at) => end === copy[at])
    })
  }

  /** Before the promotion, and while nobody writes: a `read_committed` consumer gets to the end of the copy, and sees what one of the source sees. */
  async compareViews(): Promise<void> {
    const { source, copy } = this
    const same = async (one: Promise<readonly number[]>, other: typeof one): Promise<boolean> =>
      String(await one) === String(await other)
    await this.until('the transactions of the source end', () =>
      same(this.endsOf(source, 'last-stable'), this.endsOf(source)),
    )
    await this.caughtUp()
    await this.until('both sides begin at the same offsets', () =>
      same(this.endsOf(source, 'earliest'), this.endsOf(copy, 'earliest')),
    )
    await this.mover.sleep(2_000)
    if (!(await same(this.endsOf(copy, 'last-stable'), this.endsOf(copy))))
      broken('read_committed consumers of the copy make no progress')
    const [theirs, ours] = [await this.read(source, true), await this.read(copy, true)]
    for (const place of new Set([...theirs.keys(), ...ours.keys()]))
      if (theirs.get(place) !== ours.get(place))
        broken(`a consumer of the copy sees ${ours.get(place)} at ${place}, one of the source ${theirs.get(place)}`)
  }

  /** After the promotion. */
  async check(): Promise<void> {
    // Compaction removes aborted records, on each side at its own time.
    for (const isCommitted of this.isCompacted ? [true] : [false, true]) {
      const source = await this.read(this.source, isCommitted)
      const copy = await this.read(this.copy, isCommitted)
      for (const [place, value] of source)
        if (copy.get(place) !== value) broken(`${place} is ${copy.get(place)}, not ${value}`)
      for (const place of copy.keys())
        if (this.isCopied(place) && !source.has(place)) broken(`${place} is in the copy only: ${copy.get(place)}`)
      for (const [place, value] of this.acked)
        if (copy.get(place) !== value) broken(`${value} was acknowledged at ${place}, where ${copy.get(place)} is`)
      const values = [...copy].filter(([place]) => !this.isCopied(place)).map(([, value]) => value)
      if (new Set(values).size < values.length) broken('a record was written twice after the promotion')
    }
  }

  private isCopied(place: string): boolean {
    const [partition = 0, offset = 0] = place.split('/').map(Number)
    return offset < (this.ends[partition] ?? 0)
  }

  /** The values by partition and offset; of a compacted topic only the last one of each key. */
  async read(topic: string, committedOnly: boolean): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, readonly [place: string, value: string]>()
    const options = { assign: [{ topic }], until: 'end', key: text, value: text, committedOnly } as const
    for await (const { partition, offset, key, value } of this.client.consumer(options)) {
      const place = `${partition}/${offset}`
      const name = this.isCompacted ? `${partition}/${key}` : place
      if (value === null) found.delete(name)
      else if (committedOnly && this.aborted.has(value))
        broken(`${value} was aborted, but ${topic} shows it at ${place}`)
      else found.set(name, [place, value])
    }
    return new Map(found.values())
  }

  async create(topic: NewTopic): Promise<void> {
    const whole = topic.assignments === undefined ? { ...topic, partitions: PARTITIONS } : topic
    await this.repeat(`${topic.name} exists`, () =>
      this.client.admin.createTopic(whole).catch((error: Error) => {
        if (!/exists/.test(error.message)) throw error
      }),
    )
  }

  async endsOf(topic: string, end: 'earliest' | 'last-stable' | 'latest' = 'latest'): Promise<readonly number[]> {
    let ends: readonly (number | null)[] = []
    await this.until(`${topic} has leaders`, async () => {
      ends = await this.client.admin.partitionOffsets(places(topic), end)
      return !ends.includes(null)
    })
    return ends.map(Number)
  }

  repeat(what: string, call: () => Promise<unknown>): Promise<void> {
    return this.until(what, () => call().then(() => true))
  }

  /** Calls fail while nodes do. */
  async until(what: string, look: () => Promise<boolean>): Promise<void> {
    for (let looks = 0; !(await look().catch(() => false)); looks++) {
      if (looks > 1_000) broken(`it takes too long until ${what}`)
      await this.mover.sleep(PAUSE_MS)
    }
  }
}

function places(topic: string): readonly { readonly topic: string; readonly partition: number }[] {
  return Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition }))
}

export function partitionOf(place: string): string {
  return place.replace(/\/.*/, '')
}

export function broken(detail: string): never {
  throw new Violation('copies-are-equal', detail)
}
