import type { Draw } from '@millrace/base'
import { type Client, type NewTopic, type ProducerRecord, text } from '@millrace/client'
import { Violation } from '@millrace/history'
import { movedTopics, promote, startMove } from '@millrace/mirror'
import type { SimulatedCluster, SimulatedProcess } from './user-workload.ts'

export const SOURCE = 'orders'
const PREFIX = 'copy.'
export const COPY = `${PREFIX}${SOURCE}`
const PARTITIONS = 2
const PAUSE_MS = 200
/** Long enough for the next look at the groups. */
export const LOOKED_MS = 12_000

/** What a producer was told about its records: by partition and offset. */
type Acked = Map<string, string>

/** The steps of a program that moves a topic. Each is repeated until it succeeds. */
export class Move {
  readonly draw: Draw
  readonly mover: SimulatedProcess
  readonly client: Client
  readonly cluster: SimulatedCluster
  /** It writes to both topics with the same producer id, as one does that moves without a restart. */
  readonly producer
  private readonly transactional
  private readonly acked = new Map<string, Acked>([
    [SOURCE, new Map()],
    [COPY, new Map()],
  ])
  private ends: readonly number[] = []
  private sent = 0

  constructor({ draw, mover, client, cluster }: Pick<Move, 'draw' | 'mover' | 'client' | 'cluster'>) {
    this.draw = draw
    this.mover = mover
    this.client = client
    this.cluster = cluster
    this.producer = client.producer({ deliveryTimeoutMs: 120_000 })
    this.transactional = draw.chance(60) ? client.producer({ transactionalId: 'mover' }) : null
  }

  /** Another prefix makes a second copy of the same topic. */
  async begin(prefix = PREFIX): Promise<void> {
    const { client } = this
    await this.until('the copy exists', async () => {
      const { created, known } = await startMove(client, client, { topics: [SOURCE], prefix })
      return created.length + known.length > 0
    })
  }

  async write(topic: string, records: number, pauseMs?: number): Promise<void> {
    const { draw, mover } = this
    for (let left = records; left > 0;) {
      const count = Math.min(left, draw.pick([1, 1, 2, 8]))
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
      places(topic).map((place) => ({ ...this.record(topic), ...place })),
    )
  }

  private async send(topic: string, records: readonly ProducerRecord[]): Promise<void> {
    const told = this.acked.get(topic) as Acked
    // What is refused may be in the log all the same.
    const results = await Promise.allSettled(records.map((record) => this.producer.send(record)))
    for (const [at, result] of results.entries())
      if (result.status === 'fulfilled')
        told.set(`${result.value.partition}/${result.value.offset}`, records[at]?.value as string)
  }

  private async inTransaction(batch: readonly ProducerRecord[]): Promise<void> {
    const isAborted = this.draw.chance(40)
    await this.transactional
      ?.transaction(async (transaction) => {
        await transaction.sendAll(batch)
        if (isAborted) throw new Error('changed my mind')
      })
      .catch(() => undefined)
  }

  private record(topic: string): ProducerRecord & { readonly value: string } {
    return { topic, partition: this.draw.between(0, PARTITIONS - 1), value: `value ${++this.sent}` }
  }

  async deleteSome(): Promise<void> {
    const { client, draw } = this
    await this.repeat('records are deleted', async () => {
      const { latest } = await client.admin.offsets(SOURCE, 0)
      await client.admin.deleteRecords(SOURCE, 0, draw.between(0, latest))
    })
  }

  /** Repeats the command until nothing is missing. `forgotten` is a program that still writes to the source at first. */
  async promote(quietMs: number, forgotten: Promise<void> | null): Promise<void> {
    const { client, mover } = this
    await this.until('the copy is promoted', async () => {
      const topics = await movedTopics(client)
      if (topics.some(({ isPromoted }) => isPromoted)) return true
      await promote(client, client, { topics: [COPY], quietMs, sleep: (ms) => mover.sleep(ms) })
      return false
    })
    // What is written to the source from now on would be lost.
    const ends = await this.endsOf(SOURCE)
    await forgotten
    const last = await this.endsOf(SOURCE)
    if (last.some((end, at) => end !== ends[at])) broken('the copy was promoted while a program wrote to the source')
    const own = await this.endsOf(COPY)
    if (last.some((end, at) => end !== own[at])) broken(`the copy was promoted at ${own.join()}, not at ${last.join()}`)
    this.ends = last
  }

  limitSpeed(bytesPerSecond: string | null): Promise<void> {
    const changes = { 'migration.max.bytes.per.second': bytesPerSecond }
    return this.repeat('the speed is set', () => this.client.admin.configs.alter([{ type: 'broker', changes }]))
  }

  async caughtUp(): Promise<void> {
    await this.until('the copy is complete', async () => {
      const [source, copy] = await Promise.all([this.endsOf(SOURCE), this.endsOf(COPY)])
      return source.every((end, at) => end === copy[at])
    })
  }

  async check(): Promise<void> {
    for (const isCommitted of [false, true]) {
      const source = await this.read(SOURCE, isCommitted)
      const copy = await this.read(COPY, isCommitted)
      for (const [place, value] of source)
        if (copy.get(place) !== value) broken(`${place} is ${copy.get(place)}, not ${value}`)
      for (const place of copy.keys())
        if (this.isCopied(place) && !source.has(place)) broken(`${place} is in the copy only: ${copy.get(place)}`)
      for (const [place, value] of this.acked.get(COPY) as Acked)
        if (copy.get(place) !== value) broken(`${value} was acknowledged at ${place}, where ${copy.get(place)} is`)
      const values = [...copy].filter(([place]) => !this.isCopied(place)).map(([, value]) => value)
      if (new Set(values).size < values.length) broken('a record was written twice after the promotion')
    }
  }

  private isCopied(place: string): boolean {
    const [partition = 0, offset = 0] = place.split('/').map(Number)
    return offset < (this.ends[partition] ?? 0)
  }

  async read(topic: string, committedOnly: boolean): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, string>()
    const options = { assign: [{ topic }], until: 'end', value: text, committedOnly } as const
    for await (const { partition, offset, value } of this.client.consumer(options))
      found.set(`${partition}/${offset}`, value ?? '')
    return found
  }

  async create(topic: NewTopic): Promise<void> {
    const whole = topic.assignments === undefined ? { ...topic, partitions: PARTITIONS } : topic
    await this.repeat(`${topic.name} exists`, () =>
      this.client.admin.createTopic(whole).catch((error: Error) => {
        if (!/exists/.test(error.message)) throw error
      }),
    )
  }

  async endsOf(topic: string): Promise<readonly number[]> {
    let ends: readonly (number | null)[] = []
    await this.until(`${topic} has leaders`, async () => {
      ends = await this.client.admin.partitionOffsets(places(topic), 'latest')
      return ends.every((end) => end !== null)
    })
    return ends.map(Number)
  }

  repeat(what: string, call: () => Promise<unknown>): Promise<void> {
    return this.until(what, () => call().then(() => true))
  }

  /** Calls fail while nodes do. */
  async until(what: string, look: () => Promise<boolean>): Promise<void> {
    for (let looks = 0; !(await look().catch(() => false)); looks++) {
      if (looks > 3_000) broken(`it takes too long until ${what}`)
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
