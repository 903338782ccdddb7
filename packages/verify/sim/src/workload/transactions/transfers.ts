import { COPIES_TOPIC, type Ledger, type LedgerTransaction, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { CreateTopicsApi } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { sendRequest, sleep, TransactionalProducer, type TransactionalOptions } from './transactional-producer.ts'
import { TransactionalRole } from './transactional-role.ts'

const PAUSE_MEAN_US = 120_000
const ACCOUNTS = 3
const COMMIT_PERCENT = 75
/** The percentage of transactions that the producer tries to commit only after they have timed out. */
const FORGOTTEN_PERCENT = 6
/** The percentage of transactions whose transactional id is never used again, so that only the timeout can end them. */
const ABANDONED_PERCENT = 2

/** Writes transfers between accounts: the amounts of one transaction add up to 0. */
export class Transfers extends TransactionalRole {
  private readonly ledger: Ledger
  private readonly options: TransactionalOptions
  private readonly producer: TransactionalProducer
  private count = 0

  constructor(client: SimClient, ledger: Ledger, options: TransactionalOptions) {
    super(client, PAUSE_MEAN_US)
    this.ledger = ledger
    this.options = options
    this.producer = new TransactionalProducer(client, options)
    ledger.ids.add(options.transactionalId)
  }

  protected async step(): Promise<void> {
    const { client, producer, options, ledger } = this
    const accounts = client.view.partitionsOf(TRANSFERS_TOPIC)
    if (accounts.length === 0 || client.view.partitionsOf(COPIES_TOPIC).length === 0) return createTopics(client)
    const { draw, context } = client
    if (draw.chance(ABANDONED_PERCENT)) return this.abandon(accounts)
    await producer.prepare()
    const transaction = ledger.begin(options.transactionalId, this.nextName(), client.nowUs)
    const isSent = await this.transfer(producer, transaction, accounts)
    const isCalm = context.quiet || client.nowUs >= (context.calmFromUs ?? Number.POSITIVE_INFINITY)
    const isForgotten = !isCalm && draw.chance(FORGOTTEN_PERCENT)
    if (isForgotten) await sleep(client, options.timeoutMs * 1_000 + draw.between(0, 2_000_000))
    await producer.end(transaction, isSent && (isForgotten || draw.chance(COMMIT_PERCENT)))
  }

  private nextName(): string {
    return `${this.client.name}:${this.count++}`
  }

  private async abandon(accounts: readonly PartitionView[]): Promise<void> {
    const { client, options, ledger } = this
    const name = this.nextName()
    const abandoned = new TransactionalProducer(client, { ...options, transactionalId: `abandoned-${name}` })
    await abandoned.prepare()
    await this.transfer(abandoned, ledger.begin(options.transactionalId, name, client.nowUs), accounts)
  }

  /** Moves random amounts from up to three accounts into one account. */
  private async transfer(
    producer: TransactionalProducer,
    transaction: LedgerTransaction,
    accounts: readonly PartitionView[],
  ): Promise<boolean> {
    const { draw } = this.client
    const givers = Array.from({ length: draw.between(1, 3) }, () => draw.pick(accounts))
    const amounts = givers.map(() => draw.between(1, 9))
    const total = amounts.reduce((sum, amount) => sum + amount, 0)
    const moves = [
      ...givers.map((view, at) => ({ view, amount: -(amounts[at] ?? 0) })),
      { view: draw.pick(accounts), amount: total },
    ]
    const writes = moves.map(({ view, amount }, at) => {
      const { topic, partition } = view
      return { view, write: { topic, partition, value: `${transaction.name}/${at}=${amount}`, offset: -1 } }
    })
    transaction.writes.push(...writes.map(({ write }) => write))
    for (const { view, write } of writes) if (!(await producer.send(view, [write]))) return false
    return true
  }
}

async function createTopics(client: SimClient): Promise<void> {
  const connection = client.connections.to(client.view.anyAddress())
  client.view.invalidate()
  if (connection === null) return
  const { replicas = 1, minInSync = 1 } = client.context.topics[0] ?? {}
  const configs = [{ name: 'min.insync.replicas', value: String(minInSync) }]
  const topics = [TRANSFERS_TOPIC, COPIES_TOPIC].map((name) => ({
    name,
    numPartitions: ACCOUNTS,
    replicationFactor: replicas,
    assignments: [],
    configs,
  }))
  await sendRequest(connection, CreateTopicsApi, CreateTopicsApi.versions, {
    topics,
    timeoutMs: 5_000,
    validateOnly: false,
  })
}
