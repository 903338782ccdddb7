import { ErrorCode, type Uuid } from '@millrace/base'
import { encodeBatch, readRecords, splitBatches } from '@millrace/records'
import type { LogSlice } from '@millrace/storage'
import { describe, expect, inject, it } from 'vitest'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { VirtualCluster } from './virtual-cluster.ts'

const SEEDS = 3 * inject('depth')
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
/** The topics are checked after each round. */
const ROUNDS = 4
const STEPS = 40
const NAMES = ['a', 'b', 'c']
const BROKERS = [1, 2]

/** The model: what a topic must contain. */
interface Topic {
  readonly id: Uuid
  readonly name: string
  /** The acknowledged values of each partition. */
  readonly acked: readonly string[][]
  /** Whether the test has damaged one of the topic's replicas. */
  damaged: boolean
}

/**
 * Creates and deletes topics with a few reused names, while their logs are still being created, replaced or deleted.
 */
class Model {
  readonly cluster: VirtualCluster
  readonly topics = new Map<string, Topic>()
  readonly trace: string[] = []
  written = 0

  constructor(seed: number) {
    // Use small segments and short delays, so that compaction and deletion happen quickly.
    const properties = {
      'log.segment.bytes': '1024',
      'log.cleaner.backoff.ms': '100',
      'log.segment.delete.delay.ms': '500',
    }
    this.cluster = new VirtualCluster(`topics ${seed}`, BROKERS.length, new Map(Object.entries(properties)))
  }

  async step(): Promise<void> {
    const name = this.pick(NAMES)
    const actions: readonly (() => string | Promise<string>)[] = [
      () => this.create(name),
      () => this.create(name),
      () => this.remove(name),
      () => this.again(name),
      () => this.again(name),
      () => this.write(name),
      () => this.write(name),
      () => this.write(name),
      () => this.damage(name),
      () => this.kill(this.pick(BROKERS)),
      () => this.start(),
      () => this.start(),
      () => this.dropSessions(),
    ]
    this.trace.push(await this.pick(actions)())
    await this.wait(this.pick([0, 1, 3, 10, 300]))
  }

  private async wait(mostMs: number): Promise<void> {
    await this.cluster.pass(this.cluster.random.below(mostMs * 1000 + 1) / 1000)
  }

  private pick<T>(items: readonly T[]): T {
    return items[this.cluster.random.below(items.length)] as T
  }

  private create(name: string): string {
    const { controller, random } = this.cluster
    const active = BROKERS.filter((id) => controller.image.brokers.get(id)?.fenced === false)
    if (this.topics.has(name) || active.length === 0) return 'nothing'
    const replicas = this.pick([[this.pick(active)], BROKERS])
    const assignments = Array.from({ length: 1 + random.below(5) }, () => replicas)
    const policy = this.pick(['delete', 'compact'])
    const id = controller.createTopic(name, assignments, { 'cleanup.policy': policy })
    this.topics.set(name, { id, name, acked: assignments.map(() => []), damaged: false })
    return `create ${name}`
  }

  private remove(name: string): string {
    if (!this.topics.delete(name)) return 'nothing'
    this.cluster.controller.deleteTopic(name)
    return `delete ${name}`
  }

  /**
   * Deletes and recreates a topic up to three times in quick succession, so that a deletion can arrive while the log is
   * still being created.
   */
  private async again(name: string): Promise<string> {
    const times = this.pick([1, 2, 3])
    for (let time = 0; time < times; time++) {
      this.remove(name)
      this.create(name)
      await this.wait(5)
    }
    return `create ${name} ${times} times`
  }

  private write(name: string): string {
    const topic = this.topics.get(name)
    if (topic === undefined) return 'nothing'
    const partition = this.cluster.random.below(topic.acked.length)
    const records = this.pick([1, 3, 12])
    for (let at = 0; at < records; at++) this.produce(topic, partition, () => {})
    return `write ${records} to ${name}-${partition}`
  }

  /** Produces a record that identifies its topic and partition. Its key is unique, so compaction keeps it. */
  private produce(topic: Topic, partition: number, answered: (error: ErrorCode) => void): void {
    const { leader } = this.cluster.controller.partition(topic.name, partition)
    const replica = leader === -1 ? ErrorCode.LEADER_NOT_AVAILABLE : this.cluster.replica(leader, topic.id, partition)
    if (typeof replica === 'number') return answered(replica)
    const value = `${topic.id}/${partition}/${this.written++}`
    const bytes = new TextEncoder().encode(value.padEnd(200))
    const batch = encodeBatch([{ timestamp: 1_767_225_600_000, key: bytes, value: bytes }])
    replica.produced.append(batch, -1, (error) => {
      if (error === ErrorCode.NONE) topic.acked[partition]?.push(value)
      answered(error)
    })
  }

  /**
   * Reports a replica's log as damaged, so that its broker copies the partition again. The broker with the intact
   * replica must stay up until the controller has learned of the damage.
   */
  private async damage(name: string): Promise<string> {
    const topic = this.topics.get(name)
    const { isr } = topic === undefined ? { isr: [] } : this.cluster.controller.partition(name)
    if (topic === undefined || topic.damaged || isr.length < BROKERS.length) return 'nothing'
    const id = this.pick(isr)
    const replica = this.cluster.replica(id, topic.id, 0)
    if (typeof replica === 'number') return 'nothing'
    topic.damaged = true
    ;(replica as BrokerReplica).quarantined('bit rot')
    await this.cluster.until(() => !this.cluster.controller.partition(name).isr.includes(id))
    return `damage ${name}-0 on ${id}`
  }

  private kill(id: number): string {
    this.cluster.kill(id)
    return `kill ${id}`
  }

  private start(): string {
    const id = BROKERS.find((candidate) => !this.cluster.running.includes(candidate))
    if (id === undefined) return 'nothing'
    this.cluster.start(id)
    return `start ${id}`
  }

  private dropSessions(): string {
    this.cluster.controller.dropAll()
    return 'drop sessions'
  }

  /** Checks that every partition is writable, has all its acknowledged records, and has none from another partition. */
  async check(): Promise<void> {
    for (const id of BROKERS) if (!this.cluster.running.includes(id)) this.cluster.start(id)
    for (const topic of this.topics.values())
      for (const [partition, acked] of topic.acked.entries()) {
        const where = `${topic.name}-${partition}`
        must(await this.writable(topic, partition), `${where} can be written`)
        const found = await this.read(topic, partition)
        const isOwn = (value: string): boolean => value.startsWith(`${topic.id}/${partition}/`)
        must(found.every(isOwn), `${where} has only its own records`)
        // Unacknowledged records may or may not be present.
        must(
          acked.every((value) => found.includes(value)),
          `${where} has all acknowledged records`,
        )
        must(new Set(found).size === found.length, `${where} has no record twice`)
      }
    await this.cluster.pass(2_000)
    for (const id of BROKERS) {
      const own = [...this.cluster.controller.image.partitionsOf(id)].map(
        (assigned) => `${assigned.topic}-${assigned.partition}`,
      )
      const directories: string[] = []
      for (const name of await this.cluster.dirs(id))
        if (own.includes(name) || (name !== 'stray' && !(await this.isLeftAlone(id, name)))) directories.push(name)
      must(directories.sort().join() === own.sort().join(), `broker ${id} has the folders ${own.join()}`)
    }
  }

  /**
   * Whether this is an empty directory that the broker reported as unrecognized. Such a directory is expected if the
   * broker was killed right after `mkdir`.
   */
  private async isLeftAlone(id: number, name: string): Promise<boolean> {
    const isNamed = this.cluster.log.lines.some(({ event }) =>
      event.includes(`unrecognized entries in /data: ${name} (`),
    )
    return isNamed && (await this.cluster.list(id, `/data/${name}`)).length === 0
  }

  private async writable(topic: Topic, partition: number): Promise<boolean> {
    for (let tries = 0; tries < 100; tries++) {
      const error = await this.cluster.answer<ErrorCode>((answered) => this.produce(topic, partition, answered))
      if (error === ErrorCode.NONE) return true
      await this.cluster.pass(200)
    }
    return false
  }

  private async read({ id, name }: Topic, partition: number): Promise<readonly string[]> {
    const { leader } = this.cluster.controller.partition(name, partition)
    const { log } = this.cluster.replica(leader, id, partition) as BrokerReplica
    const values: string[] = []
    for (let offset = log.logStart; offset < log.endOffset;) {
      const slice = await this.cluster.answer<LogSlice>((answered) => {
        const now = log.read(offset, 1 << 20, log.endOffset, (_, late) => answered(late))
        if (now !== null) answered(now)
      })
      for (const batch of slice.parts.flatMap(splitBatches))
        for (const { value } of readRecords(batch, 0))
          values.push(new TextDecoder().decode(value ?? new Uint8Array()).trimEnd())
      offset = slice.nextOffset
    }
    return values
  }
}

function must(condition: boolean, what: string): void {
  if (!condition) throw new Error(`check failed: ${what}`)
}

describe('topics of the same name that come and go', () => {
  it.each(Array.from({ length: SEEDS }, (_, at) => FIRST + at))(
    'can be written, and contain only their own records (seed %i)',
    async (seed) => {
      const model = new Model(seed)
      await model.cluster.pass(1_000)
      try {
        for (let round = 0; round < ROUNDS; round++) {
          for (let step = 0; step < STEPS; step++) await model.step()
          await model.check()
        }
      } catch (error) {
        throw new Error(`seed ${seed}: ${model.trace.join('; ')}`, { cause: error })
      }
      expect(model.written).toBeGreaterThan(STEPS)
    },
  )
})
