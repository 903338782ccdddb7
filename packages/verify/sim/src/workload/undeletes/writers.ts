import type { Client } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ApplicationDeps } from '../restores/applications.ts'
import { COMPACTED_STEPS } from '../restores/ledger.ts'
import type { Write, WriteLedger } from './ledger.ts'

const OPTIONS = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 30_000 }
const KEYS = 6
const MAX_DELAY_MS = 3_000
/** The input and the output of the consumer group. */
export const GROUP_TOPICS = ['plain', 'copies']
const TRANSACTIONAL_TOPICS = ['plain', 'tiered']
/** Each transaction also writes to this topic, which is never deleted. */
const WITNESS = 'debits'

/** Returns the topics that the applications need in order to test `topic`. */
export function topicsUsedWith(topic: string): string[] {
  const topics = GROUP_TOPICS.includes(topic) ? [...GROUP_TOPICS, 'handled'] : [topic]
  return TRANSACTIONAL_TOPICS.includes(topic) ? [...topics, WITNESS] : topics
}

type Deps = Omit<ApplicationDeps, 'ledger'> & { readonly ledger: WriteLedger }

/** Producers that keep running while their topics are deleted and undeleted. */
export class Writers {
  private readonly deps: Deps
  private readonly client: Client
  private isWriting = true

  constructor(deps: Deps) {
    this.deps = deps
    this.client = deps.process.client(TIMEOUTS)
  }

  /**
   * Runs the producers until `stop` is called. Then waits until each producer has made one more successful write, and
   * until all scheduled records are due.
   */
  async run(topic: string): Promise<void> {
    const input = topic === 'copies' ? 'plain' : topic
    const writers = [this.send(input)]
    if (topic === 'plain') writers.push(this.schedule())
    if (TRANSACTIONAL_TOPICS.includes(topic))
      writers.push(this.transact(topic, 'short', 10), this.transact(topic, 'long', 2_500))
    await Promise.all(writers)
  }

  stop(): void {
    this.isWriting = false
  }

  private send(topic: string): Promise<void> {
    const { ledger, draw } = this.deps
    const producer = this.client.producer(OPTIONS)
    // Write faster to the compacted topic, because compaction needs several records per key.
    const maxPauseMs = topic === COMPACTED_STEPS ? 100 : 600
    return this.repeat(async () => {
      const isTombstone = topic === COMPACTED_STEPS && draw.chance(15)
      const writes = ledger.begin([topic], { key: `k${draw.between(1, KEYS)}`, isTombstone })
      for (const { key, value } of writes) await producer.send({ topic, key, value })
      return writes
    }, maxPauseMs)
  }

  private async schedule(): Promise<void> {
    const { ledger, draw, process } = this.deps
    const producer = this.client.producer(OPTIONS)
    let lastDueMs = 0
    await this.repeat(async () => {
      const writes = ledger.begin(['plain'], { isScheduled: true })
      const deliverAfter = this.isWriting ? draw.between(0, MAX_DELAY_MS) : 0
      lastDueMs = Math.max(lastDueMs, process.now() + deliverAfter)
      for (const { topic, value } of writes) await producer.send({ topic, value, deliverAfter })
      return writes
    })
    await process.sleep(Math.max(0, Math.ceil(lastDueMs - process.now())))
  }

  private transact(target: string, transactionalId: string, maxPauseMs: number): Promise<void> {
    const { ledger, draw, process } = this.deps
    const producer = this.client.producer({ ...OPTIONS, transactionalId })
    return this.repeat(async () => {
      const writes = ledger.begin(draw.chance(50) ? [target, WITNESS] : [WITNESS, target])
      await producer.transaction(async (transaction) => {
        for (const { topic, value } of writes) await transaction.send({ topic, value })
        await process.sleep(this.isWriting ? draw.between(1, maxPauseMs) : 0)
        if (!this.isWriting || draw.chance(70)) return
        for (const write of writes) write.outcome = 'aborted'
        throw new Error(`${transactionalId} aborts`)
      })
      return writes
    })
  }

  private async repeat(write: () => Promise<readonly Write[]>, maxPauseMs = 600): Promise<void> {
    const { process, draw, trace } = this.deps
    for (let written: readonly Write[] = []; this.isWriting || written.length === 0;) {
      await process.sleep(draw.between(1, maxPauseMs))
      written = await write().catch((error: unknown) => (trace(String(error)), []))
      for (const entry of written) entry.outcome = 'acknowledged'
    }
  }
}
