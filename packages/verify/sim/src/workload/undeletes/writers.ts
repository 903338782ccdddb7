import type { Client } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ApplicationDeps } from '../restores/applications.ts'
import { COMPACTED_STEPS, STEP_TOPICS } from '../restores/ledger.ts'
import type { Write, WriteLedger } from './ledger.ts'

const OPTIONS = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 30_000 }
const KEYS = 6
export const MAX_DELAY_MS = 8_000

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

  /** Resolves when each has had a success after `stop`. */
  async run(): Promise<void> {
    await Promise.all([
      ...STEP_TOPICS.map((topic) => this.send(topic)),
      this.schedule(),
      this.transact('short', 10),
      this.transact('long', 2_500),
    ])
  }

  stop(): void {
    this.isWriting = false
  }

  private send(topic: string): Promise<void> {
    const { ledger, draw } = this.deps
    const producer = this.client.producer(OPTIONS)
    return this.repeat(async () => {
      const isTombstone = topic === COMPACTED_STEPS && draw.chance(15)
      const writes = ledger.begin([topic], { key: `k${draw.between(1, KEYS)}`, isTombstone })
      for (const { key, value } of writes) await producer.send({ topic, key, value })
      return writes
    })
  }

  private schedule(): Promise<void> {
    const { ledger, draw } = this.deps
    const producer = this.client.producer(OPTIONS)
    return this.repeat(async () => {
      const writes = ledger.begin(['plain'])
      const deliverAfter = this.isWriting ? draw.between(0, MAX_DELAY_MS) : 0
      for (const { topic, value } of writes) await producer.send({ topic, value, deliverAfter })
      return writes
    })
  }

  private transact(transactionalId: string, maxPauseMs: number): Promise<void> {
    const { ledger, draw, process } = this.deps
    const producer = this.client.producer({ ...OPTIONS, transactionalId })
    return this.repeat(async () => {
      const writes = ledger.begin(draw.chance(50) ? ['plain', 'tiered'] : ['tiered', 'plain'])
      await producer.transaction(async (transaction) => {
        for (const { topic, value } of writes) await transaction.send({ topic, value })
        await process.sleep(draw.between(1, maxPauseMs))
        if (!this.isWriting || draw.chance(70)) return
        for (const write of writes) write.outcome = 'aborted'
        throw new Error(`${transactionalId} aborts`)
      })
      return writes
    })
  }

  private async repeat(write: () => Promise<readonly Write[]>): Promise<void> {
    const { process, draw, trace } = this.deps
    for (let written: readonly Write[] = []; this.isWriting || written.length === 0;) {
      await process.sleep(draw.between(1, 600))
      written = await write().catch((error: unknown) => (trace(String(error)), []))
      for (const one of written) one.outcome = 'acknowledged'
    }
  }
}
