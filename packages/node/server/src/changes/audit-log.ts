import {
  CHANGES_TOPIC,
  exponentialBackoff,
  isRetriable,
  MillraceError,
  RateLimitedLog,
  type World,
} from '@millrace/base'
import { type BrokerContext, InternalTopic } from '@millrace/broker'
import type { Client, Producer } from '@millrace/client'
import type { ChangeRecord } from '@millrace/kafka-api'
import { brokerConfigValue } from '@millrace/settings'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import { toAuditRecords, countOverflow, type WrittenChange } from './change-records.ts'

const BATCH = 500
const USUAL_FAILURES = 3
const RETRY_US = 1_000_000
const REQUEST_TIMEOUT_MS = 5_000
const DELIVERY_TIMEOUT_MS = 10_000
/** The grace period for writing pending changes at shutdown. */
const SHUTDOWN_GRACE_US = 1_000_000
const SEGMENT_BYTES = 100 * 1024 * 1024
/** The client ID that the node uses to write to internal topics, as Kafka's own tools do. */
const CLIENT_ID = '__admin_client'

export interface AuditLogDeps {
  readonly world: World
  readonly broker: BrokerContext
  readonly openCluster: () => Promise<NodeCluster>
}

/**
 * Writes the audit log to the topic `__changes`, which is created when the first change is logged. While the topic is
 * not writable, changes are queued in memory. If the queue overflows, the oldest changes are dropped.
 */
export class AuditLog {
  private readonly deps: AuditLogDeps
  private readonly topic: InternalTopic
  private waiting: readonly WrittenChange[] = []
  private writing: Promise<void> | null = null
  private client: Client | null = null
  private producer: Promise<Producer> | null = null
  private failures = 0
  private dropped = { ...NONE_DROPPED }
  private readonly log: RateLimitedLog
  private isStopped = false

  constructor(deps: AuditLogDeps) {
    this.deps = deps
    this.log = new RateLimitedLog(deps.world.log, deps.world.clock)
    const { properties } = deps.broker.config
    const number = (name: string): number => Number(brokerConfigValue(properties, name))
    this.topic = new InternalTopic(deps.broker, {
      name: CHANGES_TOPIC,
      partitions: 1,
      replicas: number('changes.topic.replication.factor'),
      retentionMs: number('changes.topic.retention.ms'),
      segmentBytes: SEGMENT_BYTES,
    })
  }

  /** Creates the audit log, or returns null if the node's settings disable it. */
  static of(deps: AuditLogDeps): AuditLog | null {
    const isOn = brokerConfigValue(deps.broker.config.properties, 'changes.topic.enable')
    return isOn?.trim().toLowerCase() === 'true' ? new AuditLog(deps) : null
  }

  add(record: ChangeRecord): void {
    this.enqueue([...this.waiting, ...toAuditRecords(record)])
    if (!this.isStopped) this.writing ??= this.write()
  }

  /** Waits briefly for pending changes to be written. */
  async stop(): Promise<void> {
    await Promise.race([this.writing, this.pause(SHUTDOWN_GRACE_US)])
    this.isStopped = true
    await this.client?.close({ timeoutMs: 0 })
    this.enqueue(this.waiting)
  }

  private async write(): Promise<void> {
    const { broker } = this.deps
    while (this.waiting.length > 0 && !this.isStopped) {
      if (broker.image.topicByName(CHANGES_TOPIC) === null) this.topic.create()
      else if (await this.writeBatch()) continue
      this.failures++
      await this.pause(this.retryUs)
    }
    // Reset this synchronously, because the next change may arrive before the promise's callbacks run.
    this.writing = null
  }

  /** Returns whether all records were written. */
  private async writeBatch(): Promise<boolean> {
    const batch = this.waiting.slice(0, BATCH)
    this.waiting = this.waiting.slice(BATCH)
    const outcomes = await Promise.allSettled(batch.map((record) => this.send(record)))
    const errors = outcomes.map((outcome) => (outcome.status === 'rejected' ? (outcome.reason as Error) : null))
    const error = errors.find((failure) => failure !== null)
    if (error === undefined) {
      this.reportDropped()
      return true
    }
    // The first few failures are not logged, because a topic briefly has no leader after its creation or a failover.
    if (this.failures >= USUAL_FAILURES)
      this.log.warn('failed', { topic: CHANGES_TOPIC, error }, 'cannot write the audit log; retrying')
    // If the client could not be opened, no record was sent or rejected, so all of them are retried.
    const isSent = this.client !== null
    if (!isSent) this.producer = null
    const isRefused = (failure: Error | null | undefined): boolean => isSent && !isRetriable(failure)
    this.drop(batch.filter((_, at) => errors[at] !== null && isRefused(errors[at])))
    this.enqueue([...batch.filter((_, at) => errors[at] !== null && !isRefused(errors[at])), ...this.waiting])
    return false
  }

  private async send({ key, value }: WrittenChange): Promise<void> {
    this.producer ??= this.open()
    const producer = await this.producer
    await producer.send({ topic: CHANGES_TOPIC, key, value })
  }

  private async open(): Promise<Producer> {
    const cluster = await this.deps.openCluster()
    if (this.isStopped) throw new MillraceError('UNREACHABLE', 'The node is stopping.')
    this.client = cluster.client({ clientId: CLIENT_ID })
    return this.client.producer({ deliveryTimeoutMs: DELIVERY_TIMEOUT_MS, requestTimeoutMs: REQUEST_TIMEOUT_MS })
  }

  /** Sets the queue to these changes, dropping the oldest if they do not fit. A stopped node drops all of them. */
  private enqueue(changes: readonly WrittenChange[]): void {
    const surplus = this.isStopped ? changes.length : countOverflow(changes)
    this.waiting = changes.slice(surplus)
    this.drop(changes.slice(0, surplus))
    if (this.isStopped) this.reportDropped()
  }

  /**
   * The retry delay. It starts short, because a new topic appears within milliseconds, and grows if the cluster has a
   * problem.
   */
  private get retryUs(): number {
    return exponentialBackoff({ first: 20_000, max: RETRY_US }, this.failures)
  }

  private drop(records: readonly WrittenChange[]): void {
    const [first] = records
    if (first === undefined) return
    this.dropped.count += records.length
    this.dropped.from ??= first.time
    this.dropped.to = records.at(-1)?.time ?? null
    this.log.warn(
      'dropped',
      { ...this.dropped, change: first.key, user: first.user },
      'changes are missing in __changes, because it could not be written',
    )
  }

  /** Logs the total number of dropped changes, since the earlier warnings were rate-limited. */
  private reportDropped(): void {
    this.failures = 0
    if (this.dropped.count === 0) return
    this.deps.world.log.warn(
      { ...this.dropped },
      'total number of changes that are missing in __changes for this period',
    )
    this.dropped = { ...NONE_DROPPED }
  }

  private pause(forUs: number): Promise<void> {
    return new Promise((resolve) => void this.deps.world.timers.after(forUs, resolve))
  }
}

interface Dropped {
  count: number
  /** `from` and `to` are the times of the first and last dropped change. */
  from: string | null
  to: string | null
}

const NONE_DROPPED: Dropped = { count: 0, from: null, to: null }
