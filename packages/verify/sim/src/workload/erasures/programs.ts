import { type Draw, ErrorCode } from '@millrace/base'
import { type Client, type ConsumedRecord, KafkaError, type Producer } from '@millrace/client'
import type { ClientProcess } from '../programs/client-process.ts'
import { ErasureLedger, type Write } from './ledger.ts'
import { ERASED_TOPIC as topic, type ErasuresPlan } from './plan.ts'

const PERSONS = Array.from({ length: 12 }, (_, at) => `person-${at}`)
const PARTITIONS = 2
const CONFIGS: Readonly<Record<ErasuresPlan['topic'], Readonly<Record<string, string>>>> = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01', 'delete.retention.ms': '1000' },
  tiered: { 'remote.storage.enable': 'true', 'local.retention.ms': '1000' },
}

interface ProgramsDeps {
  readonly plan: ErasuresPlan
  readonly process: ClientProcess
  readonly draw: Draw
  readonly trace: (text: string) => void
}

/** Writes the records of a few persons, plainly and in transactions, and erases one person after another. */
export class ErasingPrograms {
  readonly ledger = new ErasureLedger()
  /** Once this is set, each program ends after its next success. */
  isCalm = false
  /** The last error of a program. */
  failure = 'none'
  readonly #deps: ProgramsDeps
  readonly #client: Client

  constructor(deps: ProgramsDeps) {
    this.#deps = deps
    this.#client = deps.process.client({ requestTimeoutMs: 3_000, retryTimeoutMs: 10_000 })
  }

  async run(): Promise<void> {
    const { plan, draw } = this.#deps
    await this.#retry(() => this.#createTopic())
    const options = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 15_000 }
    const plain = this.#client.producer({ ...options, compression: draw.pick(['none', 'lz4'] as const) })
    const transactional = this.#client.producer({ ...options, compression: 'none', transactionalId: 'erased' })
    await Promise.all([
      this.#repeat(150, () => this.#send(plain).then(commit)),
      this.#repeat(500, () => this.#transact(transactional)),
      this.#repeat(plan.pauseMs, () => this.#erase()),
    ])
  }

  readAll(): Promise<readonly ConsumedRecord[]> {
    return this.#retry(async () => {
      const consumer = this.#client.consumer({ assign: [{ topic }], until: 'end', onOutOfRange: 'earliest' })
      const records: ConsumedRecord[] = []
      for await (const batch of consumer.batches()) records.push(...batch)
      return records
    })
  }

  /** Resolves once all replicas have the same records. */
  compareReplicas(): Promise<void> {
    return this.#retry(async () => {
      const bad = (await this.#client.admin.integrity.verify(topic)).find(({ status }) => status !== 'intact')
      if (bad !== undefined) throw new Error(JSON.stringify(bad))
    })
  }

  async #createTopic(): Promise<void> {
    const { replicas, topic: kind } = this.#deps.plan
    const minInSync = String(Math.max(1, replicas - 1))
    const configs = { 'retention.ms': '-1', 'min.insync.replicas': minInSync, ...CONFIGS[kind] }
    await this.#client.admin
      .createTopic({ name: topic, partitions: PARTITIONS, replicationFactor: replicas, configs })
      .catch((error: unknown) => {
        if (!(error instanceof KafkaError && error.code === ErrorCode.TOPIC_ALREADY_EXISTS)) throw error
      })
  }

  async #transact(producer: Producer): Promise<void> {
    const { draw, process } = this.#deps
    const writes = await producer.transaction(async (transaction) => {
      const first = await this.#send(transaction)
      await process.sleep(draw.pick([1, 100, 1_500]))
      if (!this.isCalm && draw.chance(30)) throw new Error('the writer aborts its transaction')
      return [...first, ...(await this.#send(transaction))]
    })
    commit(writes)
  }

  #send(to: Pick<Producer, 'send'>): Promise<readonly Write[]> {
    const { draw, plan } = this.#deps
    const sendOne = async (): Promise<Write> => {
      const write = this.ledger.begin(draw.pick(PERSONS), draw)
      const sent = await to.send({
        topic,
        partition: draw.between(0, PARTITIONS - 1),
        // With unique keys, compaction removes no record that must stay.
        key:
          plan.topic === 'compacted' || draw.chance(50) ? `${write.person}/${this.ledger.writes.length}` : write.person,
        value: write.value.padEnd(draw.pick([0, 0, 300])),
      })
      if (sent.offset >= 0) write.position = `${sent.partition}@${sent.offset}`
      return write
    }
    return Promise.all(Array.from({ length: draw.pick([1, 2, 6]) }, sendOne))
  }

  #erase(): Promise<void> {
    const person = this.#deps.draw.pick(PERSONS)
    return this.ledger.erase(person, async () => {
      const { id } = await this.#client.admin.erase({ topic, keys: [person], prefixes: [`${person}/`] })
      this.#deps.trace(`erasure ${id} of ${person} is recorded`)
      return id
    })
  }

  async #repeat(pauseMs: number, work: () => Promise<void>): Promise<void> {
    const { process, draw } = this.#deps
    while (!this.isCalm) {
      await process.sleep(draw.between(1, 2 * pauseMs))
      await work().catch((error: unknown) => this.#failed(error))
    }
    await this.#retry(work)
  }

  async #retry<T>(work: () => Promise<T>): Promise<T> {
    for (; ; await this.#deps.process.sleep(500))
      try {
        return await work()
      } catch (error) {
        this.#failed(error)
      }
  }

  #failed(error: unknown): void {
    this.failure = String(error)
    this.#deps.trace(this.failure)
  }
}

function commit(writes: readonly Write[]): void {
  for (const write of writes) write.isCommitted = true
}
