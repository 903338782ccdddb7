import { Draw } from '@millrace/base'
import type { Producer, SentRecord } from '@millrace/client'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { TieredTopic } from './plan.ts'
import type { TieredContext } from './context.ts'

/** Writes records with out-of-order timestamps to one topic, using the real client. */
export class TieredWriter {
  readonly process: ClientProcess
  private readonly context: TieredContext
  private readonly topic: TieredTopic
  private readonly kind: 'idempotent' | 'transactional'
  private readonly draw: Draw
  private readonly acked: (SentRecord & { readonly name: string })[] = []
  private sent = 0

  constructor(context: TieredContext, topic: TieredTopic, kind: TieredWriter['kind']) {
    this.context = context
    this.topic = topic
    this.kind = kind
    this.process = context.machines.process('writer', `${kind}-${topic.name}`)
    this.draw = new Draw(context.env.random.fork('writing'))
  }

  /** Writes until a write has succeeded after the faults. */
  async run(): Promise<void> {
    const { context, process, draw, kind } = this
    const producer = process.client(TIMEOUTS).producer({
      requestTimeoutMs: 2_000,
      deliveryTimeoutMs: 15_000,
      compression: draw.pick(['none', 'none', 'lz4'] as const),
      ...(kind === 'transactional' ? { transactionalId: process.name } : {}),
    })
    for (let isDone = false; !isDone;) {
      await process.sleep(draw.between(20, 600))
      const { isCalm } = context
      try {
        await (kind === 'transactional' ? this.transact(producer) : this.send(producer))
        isDone = isCalm
      } catch (error) {
        context.trace(process.name, String(error))
      }
    }
    process.kill()
  }

  /** Checks that each acknowledged record is committed at its offset in some incarnation of its topic. */
  checkAcknowledged(): void {
    for (const { topic, partition, offset, name } of this.acked) {
      const incarnations = this.context.checks.all.filter(({ log }) => log.name === `${topic}-${partition}`)
      const end = offset < 0 ? Infinity : offset + 1
      assertInvariant(
        incarnations.some(
          ({ log, content }) =>
            log.uncleanEpoch >= 0 || [...content.records(offset, end)].some((record) => record.name === name),
        ),
        'acked-is-readable',
        () => `${name} was acknowledged at offset ${offset} of ${topic}-${partition}, but is not there`,
      )
    }
  }

  /** Writes one transaction, which may span several segments. */
  private transact(producer: Producer): Promise<void> {
    const { draw, process } = this
    return producer.transaction(async (transaction) => {
      for (let left = draw.between(1, 3); left > 0; left--) {
        await this.send(transaction)
        await process.sleep(draw.pick([1, 100, 900]))
      }
      if (draw.chance(40)) throw new Error('the writer aborts its transaction')
    })
  }

  private async send(to: Pick<Producer, 'send'>): Promise<void> {
    const { draw, process, topic } = this
    const sendOne = async (): Promise<void> => {
      const name = `${process.name}-${++this.sent}`
      const sent = await to.send({
        topic: topic.name,
        partition: draw.between(0, topic.partitions - 1),
        value: name.padEnd(draw.pick([0, 0, 100, 400])),
        timestamp: process.wallMs() + draw.pick([0, 0, 0, draw.between(-2_000, 1_000)]),
      })
      this.acked.push({ ...sent, name })
      this.context.counts.acked++
    }
    await Promise.all(Array.from({ length: draw.pick([1, 2, 5]) }, sendOne))
  }
}
